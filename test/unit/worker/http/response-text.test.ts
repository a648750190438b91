import { expect, test } from "vitest";
import { boundedText } from "../../../../src/protocol/http/response-text.ts";

test("an answer may come in small chunks, but not in thousands of them", async () => {
  const bytewise = (count: number) =>
    new Response(
      new ReadableStream({
        start(controller) {
          for (let at = 0; at < count; at += 1) controller.enqueue(Uint8Array.of(0x61));
          controller.close();
        },
      }),
    );
  expect(await boundedText(bytewise(20), 65_536)).toBe("a".repeat(20));
  expect(await boundedText(bytewise(1_000), 65_536)).toBeNull();
});

import { readUIMessageStream, simulateReadableStream, type UIMessage, uiMessageChunkSchema } from "ai";
import { expect, test } from "vitest";
import { messageToChunks } from "../../../../src/client/ai/messages.ts";

// `test/e2e/client/ai/differential.slow.test.ts` has the common parts.
test("the SDK builds the same message from its chunks, also with rare parts", async () => {
  const meta = { mock: { a: 1 } };
  const dynamic = {
    type: "dynamic-tool",
    toolName: "find",
    input: { a: 1 },
    title: "Find",
    toolMetadata: meta,
  } as const;
  const approval = { id: "p", approved: true, reason: "yes", requestReason: "why", signature: "s" } as const;
  const parts: UIMessage["parts"] = [
    { type: "data-weather", id: "w", data: [1] },
    { type: "source-document", sourceId: "s", mediaType: "text/plain", title: "A" },
    { type: "custom", kind: "mock.note", providerMetadata: meta },
    { type: "text", text: "Hal", state: "streaming" },
    { ...dynamic, toolCallId: "1", state: "input-streaming", rawInput: '{"a":1' },
    { ...dynamic, toolCallId: "2", state: "input-available", providerExecuted: true },
    {
      ...dynamic,
      toolCallId: "3",
      state: "output-available",
      output: 0,
      preliminary: true,
      resultProviderMetadata: meta,
    },
    { ...dynamic, toolCallId: "4", state: "output-error", errorText: "No.", approval },
  ];
  const message = { id: "m", role: "assistant", metadata: meta, parts };
  const chunks: never[] = JSON.parse(JSON.stringify(messageToChunks(message)));
  for (const chunk of chunks)
    expect(await uiMessageChunkSchema().validate?.(chunk)).toMatchObject({ success: true });
  const versions = await Array.fromAsync(readUIMessageStream({ stream: simulateReadableStream({ chunks }) }));
  expect(versions.at(-1)).toEqual(message);
});

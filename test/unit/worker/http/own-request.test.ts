import { expect, test } from "vitest";
import { hasUnreadBody, ownRequest, readBody } from "../../../../src/worker/http/body.ts";

const bytes = new TextEncoder().encode("déjà");

test.for(["déjà", bytes])(
  "the body of the Worker's own request is limited by its bytes: %s",
  async (body) => {
    const request = () => ownRequest("https://timberline/", { method: "POST", body });
    expect(await readBody(request(), 6)).toEqual(bytes);
    await expect(readBody(request(), 5)).rejects.toThrow(/5 bytes/);
  },
);

test("a text needs no stream, so there is none to drain after a refusal", () => {
  const request = ownRequest("https://timberline/", { method: "POST", body: "text" });
  expect([request.body, hasUnreadBody(request)]).toEqual([null, false]);
});

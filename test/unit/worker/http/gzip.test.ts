import { gzipSync } from "node:zlib";
import { expect, test } from "vitest";
import { accounts } from "../../../../src/worker/http/account.ts";
import { readDecompressed } from "../../../../src/worker/http/gzip.ts";

test("a tenant pays for gzip that unpacks to nothing", async () => {
  const body = new Uint8Array(Buffer.concat(Array(1_000).fill(gzipSync(""))));
  const request = new Request("http://a", { method: "POST", body, headers: { "Content-Encoding": "gzip" } });
  let paid = 0;
  accounts.set(request, {
    payForBody(bytes) {
      paid += bytes;
    },
    payForAnswer() {},
    payForRecords() {},
    assertWithinQuota() {},
    async throttle() {},
    permit: () => expect.unreachable("a small body needs no permit"),
  });
  expect(await readDecompressed(request, body.length, 0)).toHaveLength(0);
  expect(paid).toBe(4 * body.length);
});

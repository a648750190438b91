// A request that is held up before the Worker looks new to the leader, just as it does after a clock jump.
import { describe, expect, test } from "vitest";
import { type Log, Timberline } from "../../../../../src/client/index.ts";
import { setUp } from "../../../../support/handlers/api/call-fixture.ts";
import type { Harness } from "../../../../support/worker/api/harness.ts";

const url = "http://timberline.localhost";

/** The log `a`, whose writes are held up until `meanwhile` has run. */
function logAt(api: Pick<Harness, "request">, meanwhile = async () => {}): Log {
  const fetch = async (address: string, init: RequestInit) => {
    if (init.method !== "GET") await meanwhile();
    return api.request(init.method ?? "GET", address.slice(url.length), init);
  };
  return new Timberline({ url, fetch }).log("a");
}

describe.for([
  { what: "deletion", change: (log: Log) => log.delete(), reason: "log-not-found" },
  { what: "trim", change: (log: Log) => log.trim(1), reason: "trimmed" },
])("the client's $what", ({ change, reason }) => {
  test("spares a new log that has taken the name", async () => {
    const { api, client } = await setUp();
    await client.log("a").append({ json: "old" });
    await client.log("source").append({ json: "new" });
    const late = logAt(api, async () => {
      await client.log("a").delete();
      // A fork, because a plain log would begin after the trim's position.
      await client.log("source").fork("a");
    });
    await expect(change(late)).rejects.toMatchObject({ problem: { kind: "overtaken" } });
    expect((await late.page({ from: 0 })).records).toMatchObject([{ json: "new" }]);
  });

  test.for([["admin", "read"], ["admin"]] as const)(
    "works on a log that changes, with grant %#",
    async (actions) => {
      const { as, client } = await setUp();
      const log = client.log("a");
      await log.append({ json: 1 });
      await change(logAt(as(actions, ""), async () => void (await log.fence("writer"))));
      await expect(log.page({ from: 0 })).rejects.toMatchObject({ problem: { kind: reason } });
    },
  );
});

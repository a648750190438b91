/** How the client and the route combine the answers of the shards. The leaders' answers are scripted. */

import { expect, test } from "vitest";
import { Timberline } from "../../../../src/client/index.ts";
import { wrapAnswer } from "../../../../src/handlers/wire/envelope.ts";
import type { IdleAnswer } from "../../../../src/handlers/wire/requests.ts";
import { narrowAnswer } from "../../../../src/protocol/transport/answers.ts";
import { fourShards } from "../../../support/worker/api/cluster/four-shards.ts";

const idleAt = (progressIndex: number): IdleAnswer => ({ kind: "idle", state: "idle", progressIndex });

/** Waits while one shard takes its answers from a list. Returns how many requests the client has sent. */
async function waitFor(answers: IdleAnswer[]): Promise<number> {
  const api = await fourShards();
  const ask = api.nodes.ask.bind(api.nodes);
  api.nodes.ask = async (address, request, options) => {
    if (request.kind !== "layer") return ask(address, request, options);
    const answer = (address.shard === "main~8" && answers.shift()) || idleAt(0);
    return { answer: narrowAnswer(request, wrapAnswer(answer)), members: null, shards: 4 };
  };
  const url = "http://timberline.localhost";
  let requests = 0;
  const client = new Timberline({
    url,
    fetch: (address, init) => api.request("GET", address.slice(url.length), init),
    onAttempt: () => requests++,
  });
  await client.handlersIdle();
  return requests;
}

test("the shards are asked until none has worked between two rounds", async () => {
  const answers = [1, 2, 3, 3, 9].map(idleAt);
  expect(await waitFor(answers)).toBe(1);
  expect(answers).toEqual([idleAt(9)]);
});

test("the client asks again when a request's time or its rounds are used up", async () => {
  expect(await waitFor([{ kind: "idle", state: "busy" }])).toBe(2);
  expect(await waitFor(Array.from({ length: 20 }, (_, at) => idleAt(at)))).toBe(2);
});

test("a failure in any shard rejects with the handler's error", async () => {
  const failure = { error: "Error: no such table", at: 0, attempts: 1, retryAt: 1, skipTo: null };
  const log = {
    name: "orders",
    position: 7,
    lag: 1,
    waitingSince: 0,
    recordMs: null,
    status: "failing",
    failure,
  } as const;
  const waiting = waitFor([idleAt(1), { kind: "idle", state: "failed", handler: "bill", log }]);
  await expect(waiting).rejects.toHaveProperty("problem.kind", "handler-failed");
  await expect(waiting).rejects.toThrow(
    "handler-failed: The handler bill is failing at record 7 of orders: Error: no such table",
  );
});

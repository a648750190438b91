import { expect, test } from "vitest";
import { Timberline } from "../../../src/client/timberline.ts";
import { slotOf } from "../../../src/log/slot.ts";
import { useCluster } from "../../support/cluster/local-cluster.ts";
import { send } from "../../support/cluster/requests.ts";
import { Socket } from "../../support/cluster/sockets.ts";
import { range } from "../../support/range.ts";
import { waitFor } from "../../support/wait.ts";

// A follower that hears nothing for 2.5 election timeouts closes its sessions. Here that takes longer than a
// `Socket` waits for any message, so a busy machine can't be the reason.
const cluster = useCluster({ vars: { TIMBERLINE_ELECTION_TIMEOUT_MS: "15000" } });

const names = Array.from({ length: 60 }, (_, at) => `log-${at}`);
const [stays = "", lowName = ""] = names.filter((name) => slotOf(name) < 0x8000);
// These slots move twice: to the shard `8`, and on to the shard `c`.
const [moves = "", highName = "", quiet = "", late = ""] = names.filter((name) => slotOf(name) >= 0xc000);

const values = (records: AsyncIterable<{ readonly json?: unknown }>) =>
  Array.fromAsync(records, ({ json }) => json);

/** A session that follows the log `moves`. Throws if a node that lags has led it to the log's old shard. */
async function sessionWithReader(): Promise<Socket> {
  const session = new Socket(cluster.url, `/v1/sessions?log=${moves}`);
  await session.until("welcome");
  session.say({ kind: "follow", reader: 0, log: moves, credit: 1_000_000 });
  await expect.poll(() => session.said.length).toBeGreaterThan(1);
  if (session.of("following").length > 0) return session;
  session.close();
  throw new Error(JSON.stringify(session.said));
}

/**
 * Splits the shard of the log `moves`. Returns a session of that shard, once it has said that the log has
 * moved.
 */
async function split(shard: string): Promise<Socket> {
  const session = await waitFor(sessionWithReader);
  const path = `/v1/cluster/shards/${shard}/splits`;
  // The shard refuses until its last split is complete.
  await expect.poll(async () => (await send(cluster.url, "POST", path)).status).toBe(202);
  await session.until("moved");
  return session;
}

test("producers, live readers and consumers go on by themselves while their cluster splits twice", async () => {
  const client = new Timberline({ url: cluster.url });
  const stream = new URL(`/v1/stream/${quiet}`, cluster.url);
  const plain = { "Content-Type": "text/plain" };
  await fetch(stream, { method: "PUT", headers: plain, body: "before" });
  const events = (await fetch(`${stream}?offset=-1&live=sse`)).text();
  const polled = values(client.log(quiet).tail({ from: 1, via: "poll" }));
  await client.log(quiet).saveSnapshot(1, { data: "the state" });
  const early = (["websocket", "events", "poll"] as const).map((via) =>
    values(client.log(late).tail({ via, allowMissing: true })),
  );

  for (const name of [stays, moves]) await client.log(name).create();
  await client.log(stays).fork(highName);
  await client.log(moves).fork(lowName);
  const logs = [stays, moves, highName, lowName].map((name) => client.log(name));
  const reading = logs.map((log) =>
    Promise.all([
      ...(["websocket", "events", "poll"] as const).map((via) => values(log.tail({ from: 0, via }))),
      values(log.tail({ from: 0, consistency: "local" })),
      values(log.consume("worker", { lease: "5m" })),
    ]),
  );
  let isSplit = false;
  const writing = logs.map(async (log) => {
    const producer = log.producer({ batchRecords: 2 });
    const positions: Promise<number>[] = [];
    while (!isSplit) {
      for (const _ of range(0, 6))
        positions.push(producer.append({ json: positions.length }).then(({ seq }) => seq));
      // Some batches are always in flight.
      await positions.at(-6);
    }
    positions.push(producer.append({ json: positions.length }, { close: true }).then(({ seq }) => seq));
    await producer.close();
    return Promise.all(positions);
  });

  const first = await split("0");
  const second = await split("8");
  isSplit = true;
  for (const [at, positions] of (await Promise.all(writing)).entries()) {
    const all = range(0, positions.length);
    expect(positions).toEqual(all);
    expect(await reading[at]).toEqual(Array(5).fill(all));
  }

  await fetch(stream, { method: "POST", headers: { ...plain, "Stream-Closed": "true" }, body: "after" });
  expect((await events).match(/^data:[a-z]+$/gm)).toEqual(["data:before", "data:after"]);
  await client.log(late).append({ json: 0 }, { close: true });
  expect(await Promise.all(early)).toEqual([[0], [0], [0]]);
  expect(await polled).toHaveLength(1);
  const resumed = await Array.fromAsync(client.log(quiet).read({ from: "snapshot" }));
  expect(resumed).toMatchObject([{ before: 1, data: "the state" }, { seq: 1 }]);
  for (const [reader, log] of [stays, highName, moves, lowName].entries())
    first.say({ kind: "follow", reader, log });
  await first.until("error", 2);
  await first.until("following", 3);
  expect(first.of("following")).toHaveLength(3);
  expect(first.of("error").toSorted((a, b) => a.reader - b.reader)).toMatchObject(
    [2, 3].map((reader) => ({ reader, problem: { status: 421 } })),
  );
  for (const socket of [first, second]) socket.close();
});

import { setTimeout } from "node:timers/promises";
import { beforeAll, expect, test } from "vitest";
import { useCluster } from "../../support/cluster/local-cluster.ts";
import { appendText, createLog, readFrom, send } from "../../support/cluster/requests.ts";
import { waitFor } from "../../support/wait.ts";

/** The tests compare terms, so a busy machine must not cause an election. */
const ELECTION_MS = 4_000;

/** Longer than two election timeouts: every alarm that was set before has fired. */
const WHILE_MS = 2 * ELECTION_MS + 500;

const polling = { interval: 100 };
const logged: string[] = [];
const cluster = useCluster({
  vars: { TIMBERLINE_SLEEP_AFTER_MS: "500", TIMBERLINE_ELECTION_TIMEOUT_MS: String(ELECTION_MS) },
  onLog: ({ message }) => logged.push(message),
});

beforeAll(() => createLog(cluster.url, "idle"));

interface ClusterStatus {
  readonly term: number;
  readonly leader: number;
  readonly asleep: boolean;
  readonly members: readonly { readonly id: number; readonly counters: Readonly<Record<string, number>> }[];
}

async function status(): Promise<ClusterStatus> {
  const { body } = await send(cluster.url, "GET", "/v1/cluster");
  return body as ClusterStatus;
}

const untilAsleep = () =>
  waitFor(async () => {
    const found = await status();
    expect(found.asleep).toBe(true);
    return found;
  }, polling);

const countersOf = ({ members }: ClusterStatus) => members.map(({ counters }) => counters);

const append = (seq: number) => appendText(cluster.url, "idle", `record ${seq}`, { id: "p", seq });

test("a sleeping cluster fires no alarm, makes no call and writes no row, and then commits in its term", async () => {
  await append(0);
  await untilAsleep();
  await setTimeout(WHILE_MS);
  const before = await untilAsleep();
  await setTimeout(WHILE_MS);
  const after = await status();
  expect(after).toEqual({ ...before, members: expect.anything() });
  expect(countersOf(after)).toEqual(countersOf(before));
  expect(await append(1)).toMatchObject({ start: 1, term: before.term });
  await send(cluster.url, "PUT", "/v1/logs/idle/consumers/slow", {
    body: '{"position":1}',
    headers: { "Content-Type": "application/json" },
  });
  expect(await status()).toMatchObject({ leader: before.leader, term: before.term });
});

test("so does one whose objects all lost their memory in their sleep", async () => {
  const { term, leader, members } = await untilAsleep();
  for (const { id } of members) {
    const abort = new URL(`/v1/local/nodes/${id}/abort`, cluster.url);
    expect((await fetch(abort, { method: "POST" })).status).toBe(204);
  }
  expect(await status()).toMatchObject({ asleep: true, term, leader });
  const { records } = await readFrom(cluster.url, "idle", "from=0&consistency=local");
  expect(records.map(({ data }) => data)).toEqual(["record 0", "record 1"]);
  const metrics = await fetch(new URL("/metrics?consumers=idle", cluster.url));
  expect(await metrics.text()).toContain(
    'timberline_consumer_lag_records{cluster="main",log="idle",consumer="slow"} 1',
  );
  expect(await status()).toMatchObject({ asleep: true });
  expect(await append(2)).toMatchObject({ start: 2, term });
});

test("people who crash its leader see an election in the answer and in the log, though it sleeps", async () => {
  const { term, leader } = await untilAsleep();
  const { body } = await send(cluster.url, "POST", "/v1/local/nodes/leader/abort");
  expect(body).toMatchObject({ crashed: leader, leader: expect.any(Number) });
  const next = body as ClusterStatus;
  expect(next.term).toBeGreaterThan(term);
  expect(next.leader).not.toBe(leader);
  await expect
    .poll(() => logged.filter((line) => /^(Crashed|Node) /.test(line)))
    .toEqual([
      `Crashed node ${leader}, the leader, as requested.`,
      `Node ${next.leader} leads now, in term ${next.term}.`,
    ]);
});

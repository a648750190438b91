import { hasSlot, slotOf } from "../../../../src/log/slot.ts";
import { createCommand } from "../../../../src/log/state.ts";
import { TIMEOUT_MS } from "../../../../src/protocol/http/parameters.ts";
import { ProblemError } from "../../../../src/protocol/http/problem.ts";
import { type NodeOptions, nodeOptionsFrom } from "../../../../src/protocol/platform/node-options.ts";
import { slowdowns } from "../../world/sickness.ts";
import type { Cluster } from "../cluster.ts";
import { DIRECT_LOGS, DirectClient } from "../direct-client.ts";
import type { Ledger } from "../ledger.ts";
import { isMajority } from "./health.ts";

/** Nothing may fail after this long, which is how long the client retries. */
const PROMISED_MS = 60_000;

/** One round trip and one write, both as slow as the fault model allows. */
const SLOW_PULL_MS = slowdowns.links.linkMs + slowdowns.writes.writeMs;

/** A message of this size has room for only a few entries. */
const TINY_MESSAGE_BYTES = 1_000;

/** One success could be luck, between two elections. */
const ROUNDS = 2;

/**
 * The promise that a slow majority serves. Other faults may rightly stop a shard, so this begins as they end.
 * The seed's slowdown goes on, and each shard must get from whatever they have left to writes and reads.
 */
export async function checkProgress(cluster: Cluster): Promise<void> {
  const { world, oracle } = cluster;
  const kinds = Object.keys(slowdowns) as (keyof typeof slowdowns)[];
  const kind = kinds.find((one) => world.plan.faults[`all nodes are slow: ${one}`] > 0);
  if (kind === undefined || isThrottled(world.plan.options)) return;
  cluster.slowDown(slowdowns[kind]);
  await Promise.all(oracle.ledgers.map((ledger) => untilServed(cluster, ledger)));
  cluster.slowDown(null);
  world.coverage.count(`promises: all shards served with slow ${kind}`);
}

/**
 * Whether tiny limits let only one message or one transaction through for each slow commit. The seed's own
 * load then fills the shard. No variable sets these limits, so no deployment has them.
 */
const isThrottled = ({ inflightMax, uncommittedBytesMax }: NodeOptions): boolean =>
  inflightMax === 1 || uncommittedBytesMax < nodeOptionsFrom({}).uncommittedBytesMax;

function untilServed(cluster: Cluster, ledger: Ledger): Promise<void> {
  const client = new DirectClient(cluster, undefined, {
    get deadline() {
      return Date.now() + TIMEOUT_MS;
    },
  });
  const names = namesIn(ledger);
  // A workload may fill a tiny storage with logs that no split can part. That shard only has to serve reads.
  const { options, vars } = cluster.world.plan;
  const mayBeFull = options.storageBytesMax < nodeOptionsFrom(vars).storageBytesMax;
  const withinMs = PROMISED_MS + tinyPullsOf(cluster, ledger) * SLOW_PULL_MS;
  return cluster.world.eventually("a slow majority serves", withinMs, async () => {
    for (let round = 0; round < ROUNDS; round += 1) {
      const { value: name } = names.next();
      const written = await client.command(createCommand(name));
      const hasFailed = written instanceof ProblemError && !(mayBeFull && written.kind === "storage-full");
      const last = hasFailed ? written : await client.query({ kind: "describe", name });
      if (last instanceof ProblemError) return `${name} in ${ledger.shard} gets ${last.kind}`;
    }
    return null;
  });
}

/**
 * The most pulls that a majority of a new shard still needs, if messages are tiny. Suppose that 40 entries
 * commit just before the `split` step. In a deployment they fit into one message, but here each takes its own
 * round trip.
 */
function tinyPullsOf(cluster: Cluster, ledger: Ledger): number {
  const planned = ledger.step(ledger.from, "planned");
  const hasStarted = ledger.last > ledger.initializedAt;
  const { appendBytesMax } = cluster.world.plan.options;
  if (planned === null || hasStarted || appendBytesMax > TINY_MESSAGE_BYTES) return 0;
  const voters = cluster.votersOf(ledger).filter(({ isDead }) => !isDead);
  const holdersOf = (index: number) => voters.filter(({ disk }) => disk.onDisk.log.lastIndex >= index);
  let pulled = ledger.initializedAt;
  while (pulled > planned && !isMajority(holdersOf(pulled), ledger)) pulled -= 1;
  return ledger.initializedAt - pulled;
}

function* namesIn(ledger: Ledger): Generator<string, never> {
  for (let number = 0; ; number += 1) {
    const name = `${DIRECT_LOGS}slow-${number}`;
    if (hasSlot(ledger.slots(), slotOf(name))) yield name;
  }
}

/** Runs a release, fills its cluster, and stops it. What it leaves behind is the input of the tests. */

import assert from "node:assert/strict";
import { join } from "node:path";
import type { Exchange } from "../../support/releases/evidence.ts";
import type { Release } from "../../support/releases/releases.ts";
import type { Build } from "./build.ts";
import { exportedLogs, Fill, markerOf, SMALL_SEGMENTS } from "./fill.ts";
import { nodesWithPage } from "./folder.ts";
import { append, eventually, get, type User, WORKER } from "./user.ts";

export interface Layout {
  readonly nodes: number;
  /** With several, the release splits one of them between its fills, and they fall asleep. */
  readonly shards: number;
  /** The size of the large record. */
  readonly largeBytes: number;
}

export interface Left {
  readonly data: string;
  readonly backup: string;
  /** The archive's objects by their names, in Base64. */
  readonly segments: Readonly<Record<string, string>>;
  /** The files by the names of their logs. */
  readonly exports: ReadonlyMap<string, string>;
  readonly evidence: readonly Exchange[];
}

/** The logs of the first fill are in checkpointed pages. Those of the second are only in the Raft log. */
export const prefixes = ["paged", "logged"] as const;

export const hasNamedTimers = ({ schema }: Release): boolean => schema >= 6;

/** The log to which a timer appends a few seconds after the release has stopped. */
export const ALARM_LOG = "alarm";

export const varsOf = ({ shards }: Layout) => ({
  ...SMALL_SEGMENTS,
  TIMBERLINE_SHARDS: String(shards),
  // A shard takes a checkpoint before it sleeps, unless it has few entries.
  ...(shards === 1 && { TIMBERLINE_SLEEP_AFTER_MS: "0" }),
});

export async function leaveData(
  release: Release,
  build: Build,
  layout: Layout,
  folder: string,
): Promise<Left> {
  const data = join(folder, "data");
  const { nodes, shards, largeBytes } = layout;
  await using fill = new Fill(
    await build.start({ data, nodes, worker: WORKER, vars: varsOf(layout) }),
    folder,
  );
  const isWhole = release.duties.includes("restore");
  const opens = release.duties.includes("open");
  const [paged, logged] = prefixes;
  const fillUnder = (prefix: string): Promise<void> => {
    const filling = { prefix, largeBytes, hasNamedTimers: hasNamedTimers(release) };
    return isWhole ? fill.everything(filling) : fill.records(filling);
  };
  await fillUnder(paged);
  if (shards > 1) await fill.run("shards", "split");
  if (opens) await checkpoint(fill, () => nodesWithPage(data, markerOf(paged)) >= nodes);
  await fillUnder(logged);
  const evidence = await fill.evidence();
  const exports = new Map<string, string>();
  for (const log of shards > 1 ? [] : exportedLogs)
    exports.set(`${logged}/${log}`, await fill.export(`${logged}/${log}`));
  const backup = await fill.backUp();
  const segments = await fill.send(get("/segments"));
  if (opens) await fill.order("last/accounts/alarm", { emit: "alarm", to: ALARM_LOG, delay: "4s" });
  if (shards > 1) await eventually(async () => assert.ok(await isAsleep(fill)));
  await fill.cluster.stop();
  if (opens && shards === 1) assert.equal(nodesWithPage(data, markerOf(logged)), 0, "there was a checkpoint");
  return { data, backup, segments, exports, evidence };
}

/** An erasure makes each node write its changes to pages. */
async function checkpoint(user: User, isDone: () => boolean): Promise<void> {
  await user.send(append("erased/log", [{ data: "erased" }]));
  await user.run("erase", "--prefix", "erased/", "--yes");
  await eventually(() => assert.ok(isDone(), "there was no checkpoint"));
}

async function isAsleep(user: User): Promise<boolean> {
  return (await user.send(get("/v1/cluster"))).asleep;
}

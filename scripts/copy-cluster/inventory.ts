/**
 * Tells whether the old cluster has changed. Its Raft indexes can't, because they also grow with elections,
 * the archive and retention. So an inventory has a hash of all that users can change.
 */

import { createHash, type Hash } from "node:crypto";
import { setTimeout } from "node:timers/promises";
import { pack } from "../../src/base/packed.ts";
import { handlesLog } from "../../src/handlers/rules/plan.ts";
import { isExpired } from "../../src/log/state.ts";
import type { OldBackup, OldCluster } from "./old-cluster.ts";
import { decodeOld, type OldLog, type OldStep } from "./old-formats.ts";

export interface Inventory {
  readonly backup: OldBackup;
  /** A hash for each log, tenant and handler. */
  readonly hashes: ReadonlyMap<string, string>;
  /** A hash of all those. */
  readonly digest: string;
  /** What the handlers must do before a copy. */
  readonly unfinished: readonly string[];
}

/** The old leader keeps a position in memory for half a second, if its records had no effect on any log. */
const QUIET_MS = 1_500;
const ATTEMPTS_MAX = 3;

/** Throws unless the cluster is at rest. */
export async function takeQuietInventory(source: OldCluster): Promise<Inventory> {
  let before = await inventoryOf(await source.read());
  for (let attempt = 1; ; attempt += 1) {
    await setTimeout(QUIET_MS);
    const after = await takeAgain(before, source);
    const changes = changesBetween(before, after);
    if (changes === null && after.unfinished.length === 0) return after;
    if (attempt < ATTEMPTS_MAX) before = after;
    else if (changes === null) throw new Error(`Nothing was done. ${after.unfinished.join(" ")}`);
    else throw new Error(`Nothing was done, because the old cluster is still changing: ${changes}.`);
  }
}

/** Names what has changed, or returns null. */
export const changesSince = async (before: Inventory, source: OldCluster): Promise<string | null> =>
  changesBetween(before, await takeAgain(before, source));

async function takeAgain(before: Inventory, source: OldCluster): Promise<Inventory> {
  const backup = await source.read();
  return backup.indexes === before.backup.indexes ? before : inventoryOf(backup);
}

const NAMED_MAX = 10;

function changesBetween(before: Inventory, after: Inventory): string | null {
  const subjects = new Set([...before.hashes.keys(), ...after.hashes.keys()]);
  // Such a log expires in the new cluster too.
  for (const { name, state, tail, timestamp } of before.backup.logs)
    if (!after.hashes.has(`log ${name}`) && isExpired(state, { seq: tail, bytes: 0, timestamp }, Date.now()))
      subjects.delete(`log ${name}`);
  const changed = [...subjects].filter((one) => before.hashes.get(one) !== after.hashes.get(one));
  const more = changed.length > NAMED_MAX ? ` and ${changed.length - NAMED_MAX} more` : "";
  return changed.length === 0 ? null : `${changed.slice(0, NAMED_MAX).join(", ")}${more}`;
}

async function inventoryOf(backup: OldBackup): Promise<Inventory> {
  const open = new Map<string, Hash>();
  const add = (subject: string, fact: unknown): void => {
    open.set(subject, (open.get(subject) ?? createHash("sha256")).update(pack([fact])));
  };
  for (const [prefix, limits] of backup.limits) add(`tenant ${prefix}`, limits);
  for (const [handler, { changedAt }] of backup.controls) add(`handler ${handler}`, changedAt);

  const logs = new Map(backup.logs.map((log) => [log.name, log]));
  const unfinished = new Map<string, string>();
  for await (const { name, step } of backup.steps()) {
    const log = logs.get(name);
    if (log === undefined) continue;
    const fact = factOf(step, log);
    if (fact !== null) add(`log ${name}`, fact);
    if (step.kind !== "cursor") continue;
    const work = unfinishedWork(backup, log, step);
    if (work !== null) unfinished.set(step.handler, work);
  }
  const hashes = new Map(Array.from(open, ([subject, hash]) => [subject, hash.digest("hex")]));
  const digest = createHash("sha256")
    .update(String([...hashes].sort()))
    .digest("hex")
    .slice(0, 16);
  return { backup, hashes, digest, unfinished: [...unfinished.values()] };
}

/** The part of a step that only changes if somebody uses the cluster. The tail stands for the records. */
function factOf(step: OldStep, { deleted, state }: OldLog): unknown {
  // The cluster forgets deleted logs after a while, but not their dead letters.
  if (deleted && step.kind !== "letters") return null;
  switch (step.kind) {
    case "batch":
    case "skip":
    case "results":
      return null;
    case "cursor":
      return [decodeOld("cursor", step.value).position, step.state && decodeOld("state", step.state).state];
    case "finish": {
      const trimsItself = Object.values(state.retention).some((limit) => limit !== null);
      return [step.tail, { ...step.state, earliest: trimsItself ? null : step.state.earliest }];
    }
    default:
      return step;
  }
}

/** The old cluster keeps running, so both clusters would handle a backlog, unless its handler is paused. */
function unfinishedWork(
  { controls, patterns }: OldBackup,
  { name, tail, deleted }: OldLog,
  { handler, value }: OldStep & { readonly kind: "cursor" },
): string | null {
  const pattern = patterns.get(handler) ?? null;
  if (pattern === null || !handlesLog({ pattern }, name)) return null;
  const { position, replay, redrives } = decodeOld("cursor", value);
  if (replay !== null || redrives.length > 0)
    return `The handler ${handler} is replaying ${name}, or retrying its dead letters. Let it finish.`;
  if (deleted || position >= tail || controls.get(handler)?.isPaused) return null;
  return `The handler ${handler} has not handled all of ${name}. Let it catch up, or pause it.`;
}

/**
 * Finds the keys of handlers in one shard of a backup. An unknown key is an error, because skipping it would
 * lose data without a word.
 */

import type { FoundShard } from "../../backup/found-shard.ts";
import { BackupError } from "../../backup/frames.ts";
import { decodeWith, encodeWith } from "../../base/packed.ts";
import { LAYER_LOG, LAYER_PREFIX } from "../../log/limits.ts";
import { hasEarlyKeys } from "../../log/state-machine/origin.ts";
import type { Incarnation, MetadataEntry } from "../../log/view.ts";
import { mapKeys } from "../map/map-keys.ts";
import type { AcceptedVersions } from "../rules/accepted.ts";
import * as codecs from "../rules/codecs.ts";
import { currentOrigin } from "../rules/early-letters.ts";
import { type KindName, keyKindNamed, type RestoredKind, restoredKinds } from "../rules/key-table.ts";
import { handlerKeys, keyFor, kindOfKey, sourceKeys } from "../rules/keys.ts";
import { handlesLog } from "../rules/plan.ts";
import { joinCursor } from "../rules/position.ts";
import type { StepValue } from "../rules/restore.ts";
import type { Cursor, HandlerControl, HandlerProgress } from "../rules/state.ts";

/** By handler. */
export type Controls = ReadonlyMap<string, HandlerControl>;

/** All that one handler has in one log, as of the backup's end. */
export interface FoundHandler {
  readonly name: string;
  readonly control: HandlerControl;
  readonly passes: Pick<HandlerProgress, "scans" | "replay">;
  /** The log as its shard had it, before a restore adapts its state. */
  readonly incarnation: Incarnation;
  readonly cursor: Cursor;
  /** Its other keys, in the order of the table. */
  readonly values: readonly StepValue[];
}

/** Throws `BackupError`. */
export function readHandlerControls(shard: FoundShard): Controls {
  const family = handlerKeys.controls();
  const controls = new Map<string, HandlerControl>();
  for (const { key, value } of knownEntries(shard, LAYER_LOG, "")) {
    const name = family.idOf(key);
    if (name !== null) controls.set(name, family.at(name).decode(value));
  }
  return new Map([...controls].filter(([, { isDeleted }]) => !isDeleted));
}

/** The handlers that have anything to do with a log, and more facts for `LayerPart`. Throws `BackupError`. */
export function findHandlersOfLog(log: Incarnation, shard: FoundShard, controls: Controls) {
  const handlers = [...controls].flatMap(([name, control]) => handlerOf(log, shard, name, control) ?? []);

  // If a salvage lacks a handler's control, only the log's own keys show its state and its position.
  const own = knownEntries(shard, log.name, LAYER_PREFIX);
  const isOrphan = ({ kind, key }: KnownEntry): boolean =>
    kind === "state" && !handlers.some(({ name }) => key === sourceKeys.state(name, log.name).key);
  const hasState = handlers.some(({ control }) => control.hasState) || own.some(isOrphan);

  const positions = Array.from(mapKeys.cursors(log.id).values(shard.view.map), ({ position }) => position);
  const reached = [...positions, ...own.map(reachedBy)].reduce((a, b) => Math.max(a, b), 0);
  return { handlers, unseen: log.deleted ? [] : unseenIn(own, handlers), hasState, reached };
}

/** What a log has accepted for a handler that has not begun there, as early in a deployment. */
export interface UnseenHandler {
  readonly name: string;
  readonly versions: AcceptedVersions["versions"];
}

function unseenIn(own: readonly KnownEntry[], found: readonly FoundHandler[]): readonly UnseenHandler[] {
  return own.flatMap(({ kind, key, value }) => {
    const name = key.slice(LAYER_PREFIX.length, key.indexOf(" "));
    if (kind !== "accepted" || found.some((one) => one.name === name)) return [];
    const { versions } = decodeWith(codecs.accepted, value);
    return versions.length > 0 ? { name, versions } : [];
  });
}

interface KnownEntry extends MetadataEntry {
  readonly kind: KindName;
}

function knownEntries(shard: FoundShard, log: string, prefix: string): readonly KnownEntry[] {
  return shard.metadata(log, prefix).map((entry) => {
    const kind = kindOfKey(log, entry.key);
    if (kind === null) throw unknownKey(entry.key);
    // A value that can't be decoded must stop a restore before its first step.
    decodeWith(keyKindNamed(kind).codec, entry.value);
    return { ...entry, kind };
  });
}

const unknownKey = (key: string): BackupError =>
  new BackupError(
    "format",
    `The backup has "${key}" from a newer version of Timberline. Upgrade to read it.`,
  );

function reachedBy({ kind, value }: KnownEntry): number {
  const { codec, backup } = keyKindNamed(kind);
  return typeof backup === "string" ? 0 : (backup.reached?.(decodeWith(codec, value)) ?? 0);
}

function handlerOf(
  incarnation: Incarnation,
  shard: FoundShard,
  name: string,
  control: HandlerControl,
): FoundHandler | null {
  const { id, name: log, deleted } = incarnation;
  const { view } = shard;
  const passes = handlerKeys.progress(name).get(view)?.value ?? { scans: [], replay: null };
  const stored = mapKeys.cursors(id).at(name).get(view.map);
  const pending = handlerKeys.pending(name).at(log).get(view)?.value ?? null;
  const values = restoredKinds.flatMap((kind) => valuesOf(kind, shard, name, incarnation));

  const isHandled = !deleted && passes.scans.some((one) => handlesLog(one, log));
  if (!isHandled && stored === null && pending === null && values.length === 0) return null;
  return { name, control, passes, incarnation, cursor: joinCursor(id, stored, pending), values };
}

/** A log has either one key of a kind, or several with ids. */
function valuesOf(
  kind: RestoredKind,
  shard: FoundShard,
  handler: string,
  incarnation: Incarnation,
): readonly StepValue[] {
  const { log, key } = keyFor(kind, handler, incarnation.name);
  const only = shard.entry(log, key);
  const entries = only === null ? shard.metadata(log, `${key} `) : [only];
  const isEarly = kind === "letter" && hasEarlyKeys(shard.view.map);
  return entries.map((entry) => [kind, isEarly ? convertLetter(entry, incarnation) : entry.value]);
}

/** A restore stores each letter under a new key, so the origin itself can change. */
function convertLetter({ value, version }: MetadataEntry, log: Incarnation): Uint8Array {
  const stored = decodeWith(codecs.letter, value);
  const { epoch: _, ...letter } = stored;
  return encodeWith(codecs.letter, { ...letter, origin: currentOrigin(stored, version, log) });
}

/**
 * Finds what a backup has stored about handlers. `handler-steps.ts` turns that into the steps of a restore.
 * An unknown key is an error, because skipping it would lose data without a word.
 */

import { handlerKeys, parseLogKey, SOURCE_PREFIX, sourceKeys } from "../../handlers/rules/keys.ts";
import { handles } from "../../handlers/rules/plan.ts";
import { joinCursor } from "../../handlers/rules/position.ts";
import type { Control } from "../../handlers/rules/state.ts";
import type { MetadataFamily } from "../../handlers/rules/typed-metadata.ts";
import { HANDLERS_LOG } from "../../log/limits.ts";
import type { Slots } from "../../log/slot.ts";
import { schema } from "../../log/state-machine/schema.ts";
import type { Incarnation } from "../../log/view.ts";
import type { FoundHandler } from "./found-logs.ts";
import type { FoundShard } from "./found-shard.ts";
import { BackupError } from "./frames.ts";

/** The handlers of one shard, by name. */
export interface FoundHandlers {
  readonly slots: Slots;
  readonly controls: ReadonlyMap<string, Control>;
}

const unknownKey = (key: string): BackupError =>
  new BackupError("newer", `The backup has "${key}" from a newer version of Timberline. Upgrade to read it.`);

/** Throws `BackupError`. */
export function handlersIn(shard: FoundShard, slots: Slots): FoundHandlers {
  const { due, version, fences, progress } = handlerKeys;
  const isKnown = (key: string): boolean =>
    parseLogKey(key) !== null ||
    key.startsWith(progress("").key) ||
    [due(), version(), fences()].some((one) => one.key === key);
  const controls = new Map<string, Control>();
  for (const { key, value } of shard.metadata(HANDLERS_LOG)) {
    const name = handlerKeys.controls().idOf(key);
    if (name !== null) controls.set(name, handlerKeys.controls().at(name).decode(value));
    else if (!isKnown(key)) throw unknownKey(key);
  }
  return { slots, controls: new Map([...controls].filter(([, { isDeleted }]) => !isDeleted)) };
}

/** The handlers that have anything to do with a log, and whether it has a state. Throws `BackupError`. */
export function handlersOf(log: Incarnation, shard: FoundShard, { controls }: FoundHandlers) {
  const own = shard.metadata(log.name, SOURCE_PREFIX);
  for (const { key } of own) if (!/^\S+ (state|result \d+)$/.test(key)) throw unknownKey(key);
  const handlers = [...controls].flatMap(([name, control]) => handlerOf(log, shard, name, control) ?? []);
  // If a salvage lacks a handler's control, only the log's own keys show its state.
  const isOrphan = (key: string): boolean =>
    key.endsWith(" state") && !handlers.some(({ name }) => key === sourceKeys.state(name, log.name).key);
  const hasState = handlers.some(({ control }) => control.hasState) || own.some(({ key }) => isOrphan(key));
  return { handlers, hasState };
}

function handlerOf(
  incarnation: Incarnation,
  shard: FoundShard,
  name: string,
  control: Control,
): FoundHandler | null {
  const { id, name: log, deleted } = incarnation;
  const { view } = shard;
  const valuesIn = <Value>(family: MetadataFamily<Value>, prefix: string): readonly Value[] => {
    const first = family.at(prefix);
    return shard.metadata(first.log, first.key).map(({ value }) => first.decode(value));
  };
  const passes = handlerKeys.progress(name).get(view)?.value ?? { scans: [], replay: null };
  const stored = schema.cursors(id).at(name).get(view.map);
  const pending = handlerKeys.pending(name).at(log).get(view)?.value ?? null;
  const appState = view.metadata(id, sourceKeys.state(name, log).key)?.value ?? null;
  const results = valuesIn(sourceKeys.results(name, log), "");
  const letters = valuesIn(handlerKeys.letters(name), `${log} `);
  const timers = valuesIn(handlerKeys.timers(name), `${log} `);
  const isHandled = !deleted && passes.scans.some((one) => handles(one, log));
  if (!isHandled && (stored ?? pending ?? appState) === null && letters.length + timers.length === 0)
    return null;
  const cursor = joinCursor(id, stored, pending);
  return { name, control, passes, incarnation, cursor, appState, results, letters, timers };
}

/**
 * Merges each handler's controls into one, because the new cluster may be sharded differently. `shards` must
 * be in slot order.
 */
export function mergedControls(shards: Iterable<FoundHandlers>): ReadonlyMap<string, Control> {
  const merged = new Map<string, Control>();
  for (const { slots, controls } of shards)
    for (const [handler, control] of controls) {
      const other = merged.get(handler) ?? { ...control, secrets: [] };
      merged.set(handler, {
        createdAt: Math.min(control.createdAt, other.createdAt),
        from: Math.min(control.from, other.from),
        secrets: [...other.secrets, ...secretsWithin(control, slots)],
        isPaused: (control.changedAt > other.changedAt ? control : other).isPaused,
        // A handler that still waits for a removed one in any shard must do so in all.
        pattern: control.pattern && other.pattern,
        hasState: control.hasState || other.hasState,
        resumedAt: Math.max(control.resumedAt, other.resumedAt),
        changedAt: Math.max(control.changedAt, other.changedAt),
      });
    }
  return merged;
}

/** The secrets for a range of slots. The first secret also covers all earlier slots, as in `secretOf`. */
function secretsWithin({ secrets }: Control, { from, until }: Slots): Control["secrets"] {
  const first = secrets.findLastIndex(([slot], at) => slot <= from || at === 0);
  return secrets
    .slice(first)
    .map(([slot, secret], at) => [at === 0 ? from : slot, secret] as const)
    .filter(([slot]) => slot < until);
}

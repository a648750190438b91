/**
 * Finds what a backup has stored about handlers. `handler-steps.ts` turns that into the steps of a restore.
 * An unknown key is an error, because skipping it would lose data without a word.
 */
import { appKeys, type CallResult } from "../handlers/app-state.ts";
import type { Letter } from "../handlers/letters.ts";
import { handles } from "../handlers/plan.ts";
import {
  blankCursor,
  type Control,
  type Cursor,
  decodeValue,
  type HandlerProgress,
  keys,
  type StoredCursor,
  type Timer,
} from "../handlers/state.ts";
import type { Slots } from "../log/slot.ts";
import type { Incarnation } from "../log/view.ts";
import { BackupError } from "./frames.ts";

/** The newest value of each key in a log's metadata. */
export type FoundMetadata = ReadonlyMap<string, Uint8Array>;

/** What one shard has stored. After a split, that includes stale copies for the logs of the other half. */
export interface FoundHandlers {
  readonly slots: Slots;
  readonly controls: Map<string, Control>;
  readonly progress: Map<string, HandlerProgress>;
  /** Keyed by a handler's name, a space, and a log's name. */
  readonly ofLogs: Map<string, OfLog>;
}

interface OfLog {
  /** Null if the watermarks imply the cursor. */
  cursor: Cursor | null;
  readonly letters: (readonly Letter[])[];
  readonly timers: Timer[];
}

/** All that one handler has in one log, as of the backup's end. */
export interface FoundHandler extends Readonly<OfLog> {
  readonly name: string;
  readonly control: Control;
  readonly passes: Pick<HandlerProgress, "watermarks" | "replay">;
  /** The log as its shard had it, before a restore adapts its state. */
  readonly incarnation: Incarnation;
  /** The encoded `AppState`. A restore brings back these bytes. */
  readonly appState: Uint8Array | null;
  readonly results: readonly (readonly CallResult[])[];
}

const nothing = (): OfLog => ({ cursor: null, letters: [], timers: [] });

const unknownKey = (key: string): BackupError =>
  new BackupError("newer", `The backup has "${key}" from a newer version of Timberline. Upgrade to read it.`);

/** Groups the metadata of a shard's `HANDLERS_LOG`: see `keys`. Throws `BackupError`. */
export function handlersIn(metadata: FoundMetadata, slots: Slots): FoundHandlers {
  const found: FoundHandlers = { slots, controls: new Map(), progress: new Map(), ofLogs: new Map() };
  const of = (handler: string, log: string): OfLog => {
    const ofLog = found.ofLogs.get(`${handler} ${log}`) ?? nothing();
    found.ofLogs.set(`${handler} ${log}`, ofLog);
    return ofLog;
  };
  for (const [key, value] of metadata) {
    const [kind, handler = "", log = ""] = key.split(" ");
    if (kind === "control") found.controls.set(handler, decodeValue(value));
    else if (kind === "progress") found.progress.set(handler, decodeValue(value));
    else if (kind === "cursor") of(handler, log).cursor = decodeValue<StoredCursor>(value).cursor;
    else if (kind === "letters") of(handler, log).letters.push(decodeValue(value));
    else if (kind === "timer") of(handler, log).timers.push(decodeValue(value));
    else if (key !== keys.due && key !== keys.version && key !== keys.fences) throw unknownKey(key);
  }
  for (const [handler, { isDeleted }] of found.controls) if (isDeleted) found.controls.delete(handler);
  for (const [handler, { cursors }] of found.progress)
    for (const [log, fields] of cursors) of(handler, log).cursor = { ...blankCursor, ...fields };
  return found;
}

/** The handlers that have anything to do with a log. `metadata` is that log's own. Throws `BackupError`. */
export function handlersOf(
  incarnation: Incarnation,
  metadata: FoundMetadata,
  { controls, progress, ofLogs }: FoundHandlers,
): readonly FoundHandler[] {
  const own = [...metadata].filter(([key]) => key.startsWith(appKeys.prefix));
  for (const [key] of own) if (!/^\S+ (state|results \d+)$/.test(key)) throw unknownKey(key);
  return [...controls].flatMap(([name, control]) => {
    const passes = progress.get(name) ?? { watermarks: [], replay: null };
    const ofLog = ofLogs.get(`${name} ${incarnation.name}`);
    const appState = metadata.get(appKeys.state(name)) ?? null;
    const isHandled = passes.watermarks.some((one) => handles(one, incarnation.name));
    if (ofLog === undefined && appState === null && !isHandled) return [];
    const pages = own.filter(([key]) => key.startsWith(appKeys.results(name)));
    return {
      ...(ofLog ?? nothing()),
      name,
      control,
      passes,
      incarnation,
      appState,
      results: pages.map(([, value]) => decodeValue<CallResult[]>(value)),
    };
  });
}

/** Whether a log has a state. If a salvage lacks a handler's control, only the log's own keys show that. */
export function hasStateIn(metadata: FoundMetadata, handlers: readonly FoundHandler[]): boolean {
  const isOrphan = (key: string): boolean =>
    key.endsWith(" state") && !handlers.some(({ name }) => key === appKeys.state(name));
  return handlers.some(({ control }) => control.hasState) || [...metadata.keys()].some(isOrphan);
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

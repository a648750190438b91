/** Reads a backup together with what it has stored about handlers. The command line restores from this. */

import { type BackupContents, readBackupContents } from "../../backup/contents.ts";
import type { FoundLog } from "../../backup/found-logs.ts";
import type { LayerPart, RestoredRecords } from "../../backup/layer.ts";
import type { Section } from "../../backup/sections.ts";
import type { Slots } from "../../log/slot.ts";
import { uncoveredPatterns } from "../rules/admission.ts";
import type { HandlerControl } from "../rules/state.ts";
import { withMissingFacts, withMissingFields } from "./format-2.ts";
import {
  type Controls,
  type FoundHandler,
  findHandlersOfLog,
  readHandlerControls,
  type UnseenHandler,
} from "./found-handlers.ts";
import { handlerSteps, possibleStartTimes, versionsStep } from "./steps.ts";

export interface Backup extends BackupContents {
  /** The newest control of each handler. */
  readonly controls: Controls;
}

interface ShardControls {
  readonly slots: Slots;
  readonly controls: Controls;
}

/** Like `readBackupContents`, and also decodes the handlers' keys. Throws `BackupError`. */
export async function readBackup(sections: AsyncIterable<Section>): Promise<Backup> {
  const shards: ShardControls[] = [];
  const contents = await readBackupContents(withMissingFields(sections), (shard, { head, end }) => {
    const controls = readHandlerControls(shard);
    shards.push({ slots: end.slots, controls });
    return (log) => {
      const { handlers, ...found } = findHandlersOfLog(log, shard, controls);
      const converted = head.earlyFormat === 2 ? handlers.map(withMissingFacts) : handlers;
      return new HandlersPart({ ...found, handlers: converted });
    };
  });

  // A handler with a suspect state must decide nothing before an operator has checked that state.
  const controls = mergedControls(shards);
  const suspects = suspectHandlers(contents.logs);
  for (const [name, control] of controls)
    if (suspects.has(name)) controls.set(name, { ...control, isPaused: true });
  return { ...contents, controls };
}

class HandlersPart implements LayerPart {
  readonly handlers: readonly FoundHandler[];
  readonly hasState: boolean;
  readonly reached: number;
  readonly #unseen: readonly UnseenHandler[];

  constructor({ handlers, unseen, hasState, reached }: ReturnType<typeof findHandlersOfLog>) {
    this.handlers = handlers;
    this.hasState = hasState;
    this.reached = reached;
    this.#unseen = unseen;
  }

  get soughtTimes(): readonly number[] {
    return this.handlers.flatMap(possibleStartTimes);
  }

  *steps(records: RestoredRecords): Generator<Uint8Array> {
    for (const found of this.handlers) yield* handlerSteps(found, records);
    yield* this.#unseen.map(versionsStep);
  }
}

/** The handlers that have anything to do with a log from `readBackup`. */
export function handlersOf({ layer }: FoundLog): readonly FoundHandler[] {
  if (!(layer instanceof HandlersPart)) throw new Error("a backup was read without its handlers");
  return layer.handlers;
}

/** The names of the handlers that have a suspect state. */
export function suspectHandlers(logs: readonly FoundLog[]): ReadonlySet<string> {
  const handlers = logs.filter(({ isSuspect }) => isSuspect).flatMap(handlersOf);
  return new Set(handlers.filter(({ control }) => control.hasState).map(({ name }) => name));
}

/**
 * Merges each handler's controls into one, because the new cluster may be sharded differently. `shards` must
 * be in slot order.
 */
function mergedControls(shards: readonly ShardControls[]): Map<string, HandlerControl> {
  const merged = new Map<string, HandlerControl>();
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
        formerPatterns: mergedFormerPatterns(control, other),
        hasState: control.hasState || other.hasState,
        resumedAt: Math.max(control.resumedAt, other.resumedAt),
        changedAt: Math.max(control.changedAt, other.changedAt),
      });
    }
  return merged;
}

/**
 * The secrets for a range of slots. The first secret also covers all earlier slots, as in `recordIdSecret`.
 */
function secretsWithin({ secrets }: HandlerControl, { from, until }: Slots): HandlerControl["secrets"] {
  const first = secrets.findLastIndex(([slot], at) => slot <= from || at === 0);
  return secrets
    .slice(first)
    .map(([slot, secret], at) => [at === 0 ? from : slot, secret] as const)
    .filter(([slot]) => slot < until);
}

/** A shard that has slept through a deployment still has an earlier pattern, and data for it. */
function mergedFormerPatterns(control: HandlerControl, other: HandlerControl): readonly string[] {
  const own = other.pattern === null ? control.formerPatterns : uncoveredPatterns(control, other.pattern);
  return [...new Set([...own, ...other.formerPatterns])];
}

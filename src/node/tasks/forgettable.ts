// Decides which tombstones a leader may drop, and what must remain of them (decision 46).

import { decodeValue, type HandlerProgress, keys } from "../../core/handlers/state.ts";
import { digestOf, endOfName, type ForgottenName, isInternalKey } from "../../core/log/forgotten.ts";
import { HANDLERS_LOG } from "../../core/log/limits.ts";
import { hasSlot, holds, type Slots, slotOf } from "../../core/log/slot.ts";
import { isIncomplete } from "../../core/log/state.ts";
import type { LogId } from "../../core/log/types.ts";
import { type Incarnation, isHeld, type LogView } from "../../core/log/view.ts";
import type { Index } from "../../core/raft/types.ts";
import type { KeyTombstone, Storage, Tombstone } from "../storage/contract.ts";

/** A tombstone that can go. */
export interface Drop {
  readonly index: Index;
  readonly log: LogId;
  /** Commands that began before this time could undo the removal. It is 0 if no command can. */
  readonly time: number;
  readonly names?: readonly ForgottenName[];
}

/** Judges tombstones as of the leader's last entry. */
export class Forgettable {
  /** The times of the tombstones that were too recent to go. */
  readonly waiting: number[] = [];
  readonly #view: LogView;
  readonly #slots: Slots;
  readonly #before: number;
  readonly #isHandled: (name: string) => boolean;
  readonly #held = new Map<LogId, boolean>();

  /** What a client has removed since the time `before` keeps its tombstone. */
  constructor(storage: Storage, upTo: Index, slots: Slots, before: number) {
    this.#view = storage.view(upTo);
    this.#slots = slots;
    this.#before = before;
    this.#isHandled = handledNames(storage, upTo);
  }

  /** Returns null if the tombstone has to stay. */
  dropOf(tombstone: Tombstone): Drop | null {
    return "key" in tombstone ? this.#ofKey(tombstone) : this.#ofName(tombstone.incarnation);
  }

  #ofKey({ index, log, key, timestamp }: KeyTombstone): Drop | null {
    if (isInternalKey(this.#view.incarnationOf(log)?.name ?? "", key)) return { index, log, time: 0 };
    return this.#isOld(timestamp) ? { index, log, time: timestamp } : null;
  }

  #ofName(incarnation: Incarnation): Drop | null {
    const { id: log, index, name, state } = incarnation;
    const view = this.#view;
    const time = Math.max(...Object.values(state.changedAt));
    // If the log or its name belongs to another shard, the tombstone says where requests have to go.
    const isLocal = holds(this.#slots, incarnation) && hasSlot(this.#slots, slotOf(name));
    if (!isLocal || !this.#isOld(time) || view.incarnation(name)?.index !== index) return null;
    if (isHeld(log, view, this.#held) || this.#isHandled(name)) return null;
    const digests = [digestOf(name)];
    if (state.restored && !isIncomplete(incarnation)) digests.push(digestOf(name, state.restored.from));
    return { index, log, time, names: digests.map((digest) => ({ digest, end: endOfName(name, view) })) };
  }

  #isOld(time: number): boolean {
    if (time >= this.#before) this.waiting.push(time);
    return time < this.#before;
  }
}

/**
 * Returns a test for whether any handler still keeps something for a name. Splits, restores and quotas find
 * such things through the name's newest incarnation.
 */
function handledNames(storage: Storage, upTo: Index): (name: string) => boolean {
  const view = storage.view(upTo);
  const log = view.incarnation(HANDLERS_LOG)?.id;
  if (log === undefined) return () => false;
  const keysWith = (prefix: string, limit: number) =>
    storage.presentKeys({ log, prefix, after: null, limit, upTo });
  const prefix = keys.control("");
  const handlers = keysWith(prefix, Number.MAX_SAFE_INTEGER).map((key) => key.slice(prefix.length));
  const inProgress = new Set(
    handlers.flatMap((handler) => {
      const stored = view.metadata(log, keys.progress(handler));
      return stored === null ? [] : decodeValue<HandlerProgress>(stored.value).cursors.map(([name]) => name);
    }),
  );
  const hasKey = (handler: string, name: string): boolean =>
    view.metadata(log, keys.cursor(handler, name)) !== null ||
    [keys.letters, keys.timer].some((key) => keysWith(key(handler, `${name} `), 1).length > 0);
  return (name) => inProgress.has(name) || handlers.some((handler) => hasKey(handler, name));
}

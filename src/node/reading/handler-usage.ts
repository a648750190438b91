// What handlers store for a tenant's logs: state, results, dead letters, timers, and cursors with their
// outboxes. All of it is charged to the source log, even a deleted one. Otherwise a tenant could append
// invalid records and delete their log, over and over, and fill the shard with copies that nobody pays for.
//
// One log can have any number of these keys, so a step of a count may end at any of them. A count's position
// is a text that only grows. A log's state and results follow its name, and all other keys come last.

import { appKeys } from "../../core/handlers/app-state.ts";
import { keys, keysOfLogs, logOfKey } from "../../core/handlers/state.ts";
import { HANDLERS_LOG, systemLogs } from "../../core/log/limits.ts";
import { holds, isWhole, type Slots } from "../../core/log/slot.ts";
import type { SetMetadataEntry } from "../../core/log/types.ts";
import { type Incarnation, isHeld, type LogView } from "../../core/log/view.ts";
import type { Index } from "../../core/raft/types.ts";
import type { KeySize, Storage } from "../storage/contract.ts";
import { ROW_BYTES } from "../storage/row.ts";

/** The most keys that one step counts. */
const KEYS_MAX = 1_000;

/** Begins the positions of the handlers' own keys. It sorts after every name. */
export const AFTER_NAMES = "~";

/** About what an entry has besides its key and its value. */
const FRAMING_BYTES = 32;

/** Adds up the sizes of keys for one step. A method returns its position if the step must end, or null. */
export class HandlerUsage {
  bytes = 0;
  rows = 0;
  readonly #storage: Storage;
  readonly #upTo: Index;
  readonly #slots: Slots;

  constructor(storage: Storage, upTo: Index, slots: Slots) {
    this.#storage = storage;
    this.#upTo = upTo;
    this.#slots = slots;
  }

  /** Continues with the state and results of the log at a position. */
  resumeAt(position: string): string | null {
    const [name = ""] = position.split(" ", 1);
    const log = name === "" ? null : this.#storage.view(this.#upTo).incarnation(name);
    return log && holds(this.#slots, log) ? this.addAppKeys(log, position.slice(name.length + 1)) : null;
  }

  addAppKeys({ id, name, deleted }: Incarnation, after = ""): string | null {
    if (systemLogs.includes(name) || (deleted && !isHeld(id, this.#storage.view(this.#upTo)))) return null;
    const last = this.#add({ log: id, prefix: appKeys.prefix, after }, () => true);
    return last && `${name} ${last}`;
  }

  /** Counts the handlers' own keys for the logs with a prefix. */
  addOwnKeys(prefix: string, position: string): string | null {
    const view = this.#storage.view(this.#upTo);
    const log = view.incarnation(HANDLERS_LOG)?.id;
    if (log === undefined) return null;
    const controls = { log, prefix: keys.control(""), after: null, limit: KEYS_MAX, upTo: this.#upTo };
    const handlers = this.#storage.presentKeys(controls).map((key) => key.slice(controls.prefix.length));
    const isOwned = ({ key }: KeySize): boolean => {
      if (isWhole(this.#slots)) return true;
      const source = view.incarnation(logOfKey(key));
      return source !== null && holds(this.#slots, source);
    };
    for (const start of handlers.flatMap((handler) => keysOfLogs(handler, prefix)).sort()) {
      const last = this.#add({ log, prefix: start, after: position.slice(AFTER_NAMES.length) }, isOwned);
      if (last !== null) return AFTER_NAMES + last;
    }
    return null;
  }

  #add(range: { log: Index; prefix: string; after: string }, counts: (size: KeySize) => boolean) {
    const limit = KEYS_MAX - this.rows;
    const sizes = this.#storage.keySizes({ ...range, limit, upTo: this.#upTo });
    this.rows += sizes.length;
    for (const { bytes } of sizes.filter(counts)) this.bytes += ROW_BYTES + bytes;
    return sizes[limit - 1]?.key ?? null;
  }
}

/** The log that a key of `log` is charged to, and its position in a count. Null if it is no handler's key. */
export function handlerCharge(log: string, key: string): { name: string; position: string } | null {
  if (log === HANDLERS_LOG)
    return logOfKey(key) === "" ? null : { name: logOfKey(key), position: AFTER_NAMES + key };
  const isAppKey = key.startsWith(appKeys.prefix) && !systemLogs.includes(log);
  return isAppKey ? { name: log, position: `${log} ${key}` } : null;
}

/** About how many bytes a write of such a key adds or frees. `view` must not include it yet. */
export function handlerGrowth({ log, key, value }: SetMetadataEntry, view: LogView): number {
  const charge = (of?: Uint8Array | null) => (of ? ROW_BYTES + FRAMING_BYTES + key.length + of.length : 0);
  return charge(value) - charge(view.metadata(log, key)?.value);
}

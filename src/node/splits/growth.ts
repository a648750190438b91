// Decides at the leader when to split its shard. Load or storage must stay above its threshold for `afterMs`,
// and both halves of the slots must have a fair share of it. Splitting would not help a shard with a single
// hot log, for example.
//
// Load is measured in writes rather than CPU time, because the clock in Workers stands still while code runs.

import { hasSlot, maySplit, middleSlot, type Slots, slotOfLog } from "../../log/slot.ts";
import { NEVER } from "../../log/splits.ts";
import { schema } from "../../log/state-machine/schema.ts";
import { take } from "../../log/state-machine/typed-keys.ts";
import { chargedBytes } from "../../log/state-machine/usage.ts";
import type { Incarnation, LogView } from "../../log/view.ts";
import type { Overload } from "../../protocol/transport/status.ts";
import type { NodeDeps } from "../host.ts";
import type { StorageLimit } from "../tasks/storage-limit.ts";
import type { BackgroundTask } from "../tasks/task.ts";
import type { Splitter } from "./splitter.ts";

type Deps = Pick<NodeDeps, "host" | "raft" | "storage" | "splits" | "options" | "now">;

/** The load must be over its threshold in this many windows in a row. */
const WINDOWS = 6;
/** The pause after a split, as a multiple of `afterMs`. */
const COOL_DOWN = 3;
/** A split helps only if each half has at least this share. */
const SHARE_MIN = 0.25;
/** If a split would not help, the logs are weighed again once the storage has grown by this factor. */
const WEIGH_AGAIN_AT = 1.1;
/** The maximum number of logs whose size is added up ("weighed") in one tick. */
const WEIGHED_MAX = 500;

/** Writes or bytes, in the lower and in the upper half of the slots. */
type Halves = [number, number];

const isEven = ([lower, upper]: Halves): boolean => Math.min(lower, upper) > SHARE_MIN * (lower + upper);

interface Hints {
  /** The values of `#largeSince` and `#unevenBytes`. */
  readonly large?: readonly [number, number];
  readonly evenBytes?: number;
}

export class AutoSplitter implements BackgroundTask {
  readonly #deps: Deps;
  readonly #splitter: Splitter;
  readonly #limit: StorageLimit;
  /**
   * The writes in the current window. They are also counted per half, but only if the previous window was
   * hot, meaning above the threshold.
   */
  #writes = 0;
  #halves: Halves = [0, 0];
  /** When the current window began, on Raft's clock. */
  #windowAt: number;
  /** The number of consecutive hot windows, and how many of the latest ones were also evenly spread. */
  #hotWindows = 0;
  #evenWindows = 0;
  /** When the storage went above its threshold, on the wall clock. Null while it is below. */
  #largeSince: number | null;
  /** The storage's smallest size since a split was rejected as too uneven, or 0 if none was. */
  #unevenBytes: number;
  /** The same, since a split was advised. */
  #evenBytes: number;
  #weighing: { readonly halves: Halves; readonly after: string } | null = null;

  constructor(deps: Deps, limit: StorageLimit, splitter: Splitter, hints: Hints) {
    this.#deps = deps;
    this.#splitter = splitter;
    this.#limit = limit;
    this.#windowAt = deps.now();
    [this.#largeSince, this.#unevenBytes] = hints.large ?? [null, 0];
    this.#evenBytes = hints.evenBytes ?? 0;
  }

  /** Without hints, each instance would weigh all logs again. */
  sleep(): Hints {
    return this.#largeSince === null
      ? {}
      : { large: [this.#largeSince, this.#unevenBytes], evenBytes: this.#evenBytes };
  }

  /** Whether the logs are being weighed. */
  get isBusy(): boolean {
    return this.#weighing !== null;
  }

  /** Why an overloaded shard is not splitting. Null if it is not overloaded, or if a split is coming. */
  get overload(): Overload | null {
    const { role, sleepState } = this.#deps.raft.state;
    const isHot = this.#hotWindows >= WINDOWS && sleepState === null;
    if (role.name !== "leader" || !(isHot || this.#isLarge)) return null;
    const threshold = isHot ? "load" : "storage";
    if (!maySplit(this.#slots, this.#deps.options.split.shardsMax))
      return { threshold, reason: "shards-max" };
    const isUneven = isHot ? this.#evenWindows === 0 : this.#unevenBytes > 0;
    if (isUneven) return { threshold, reason: "uneven" };
    const isDue = isHot ? this.#evenWindows >= WINDOWS : this.#evenBytes > 0;
    return isDue && !this.#deps.options.split.isAutomatic ? { threshold, reason: "manual" } : null;
  }

  /**
   * Counts writes to a log. `read` looks up the log, and is only called while the load is above the
   * threshold.
   */
  wrote(count: number, read: () => Pick<Incarnation, "name" | "state"> | null): void {
    this.#writes += count;
    const incarnation = this.#hotWindows > 0 ? read() : null;
    if (incarnation !== null) this.#halves[this.#halfOf(slotOfLog(incarnation))] += count;
  }

  tick(): void {
    if (!this.#shouldSplit() || !this.#deps.options.split.isAutomatic) return;
    if (typeof this.#splitter.plan() !== "string") return;
    // The split was refused. Restart both measurements, so that it is not retried on every tick. Keep one
    // even window, because with none `overload` would wrongly report the load as uneven.
    this.#evenWindows = Math.min(1, this.#evenWindows);
    this.#largeSince = null;
  }

  #shouldSplit(): boolean {
    const { raft, splits, host } = this.#deps;
    const { shardsMax, afterMs, isAutomatic } = this.#deps.options.split;
    if (shardsMax === 1 || raft.state.sleepState !== null) return false;
    this.#endWindow();
    const isOverHalf = raft.state.role.name === "leader" && this.#bytes > this.#limit.highWaterMark / 2;
    this.#largeSince = isOverHalf ? (this.#largeSince ?? host.now()) : null;
    // Suppose that the one large log is trimmed, and others grow. That growth counts from the smaller size.
    this.#unevenBytes = isOverHalf ? Math.min(this.#unevenBytes, this.#bytes) : 0;
    // Every attempt copies rows, which is billed. So the pause doubles with each consecutive cancellation.
    const cancelled =
      splits.all.length - 1 - splits.all.findLastIndex(({ steps }) => steps.cancelled === NEVER);
    const coolDownMs = COOL_DOWN * afterMs * 2 ** Math.max(0, cancelled - 1);
    // A step's timestamp may come from a leader whose clock was far ahead. Without `abs`, no split could
    // begin until this clock had caught up.
    const isCoolingDown = splits.all.some(({ timestamp }) => Math.abs(host.now() - timestamp) < coolDownMs);
    const mayBegin = !isCoolingDown && maySplit(this.#slots, shardsMax);
    // After a split, the old measurements must not advise another one.
    this.#evenBytes = mayBegin && isOverHalf && !isAutomatic ? Math.min(this.#evenBytes, this.#bytes) : 0;
    if (!mayBegin && !isAutomatic) this.#evenWindows = Math.min(1, this.#evenWindows);
    const isUnweighed =
      this.#isLarge && this.#bytes > Math.max(this.#unevenBytes, this.#evenBytes) * WEIGH_AGAIN_AT;
    if (!mayBegin || !isUnweighed) this.#weighing = null;
    return mayBegin && (this.#evenWindows >= WINDOWS || (isUnweighed && this.#weigh()));
  }

  /** The log that is kept for a member that is down goes by itself, and no split would shorten it. */
  get #bytes(): number {
    return this.#limit.gauge.bytes - this.#deps.storage.store.space.trailingBytes;
  }

  get #slots(): Slots {
    return this.#deps.splits.slotsAt(this.#deps.raft.state.lastIndex);
  }

  get #isLarge(): boolean {
    return (
      this.#largeSince !== null &&
      this.#deps.host.now() - this.#largeSince >= this.#deps.options.split.afterMs
    );
  }

  #halfOf(slot: number): 0 | 1 {
    return slot < middleSlot(this.#slots) ? 0 : 1;
  }

  #endWindow(): void {
    const now = this.#deps.now();
    const ms = now - this.#windowAt;
    if (ms < this.#deps.options.split.afterMs / WINDOWS) return;
    const isHot = (this.#writes * 1_000) / ms > this.#deps.options.split.writesPerSecond;
    // The halves of the first hot window are not known, so only the later ones decide.
    const mayBeEven = this.#hotWindows === 0 || isEven(this.#halves);
    this.#hotWindows = isHot ? this.#hotWindows + 1 : 0;
    this.#evenWindows = isHot && mayBeEven ? this.#evenWindows + 1 : 0;
    this.#writes = 0;
    this.#halves = [0, 0];
    this.#windowAt = now;
  }

  /**
   * Weighs the next logs, with their states and all else that would move with them. Returns true once all
   * have been weighed and a split would help.
   */
  #weigh(): boolean {
    const { latest } = this.#deps.storage;
    this.#weighing ??= { halves: [0, 0], after: "" };
    const { halves, after } = this.#weighing;
    const counters = take(schema.usage().scan(latest.map, schema.usage().after(after)), WEIGHED_MAX);
    for (const [name, usage] of counters)
      if (hasSlot(this.#slots, usage.slot))
        halves[this.#halfOf(usage.slot)] += chargedBytes(usage) - archivedBytes(name, latest);
    const last = counters[WEIGHED_MAX - 1];
    this.#weighing = last === undefined ? null : { halves, after: last[0] };
    if (this.#weighing !== null) return false;
    this.#unevenBytes = isEven(halves) ? 0 : this.#bytes;
    this.#evenBytes = isEven(halves) ? this.#bytes : 0;
    return isEven(halves);
  }
}

/** The bytes that a name is charged for, but that take no space on a node. */
function archivedBytes(name: string, view: LogView): number {
  const log = view.incarnation(name);
  if (log === null || log.deleted || log.state.archived <= log.state.earliest) return 0;
  return Math.max(0, (view.batchAt(log.id, log.state.archived - 1)?.bytes ?? 0) - log.state.trimmedBytes);
}

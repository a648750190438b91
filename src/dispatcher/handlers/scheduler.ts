import { isInForce } from "../../core/log/metadata.ts";
import { handles } from "../../protocol/subscriptions/declarations.ts";
import { backoffMs } from "../../protocol/subscriptions/wake-transitions.ts";
import { inEach } from "../../routing/context.ts";
import { ControlEntry } from "./control.ts";
import { type Control, cursorIn, type Trouble } from "./cursors.ts";
import { HandlerWake, messageOf, suspectCrashes, type WakeDeps } from "./wake.ts";

/** While work is in flight, an alarm comes this often, ms. It starts a lost object again, and renews the budget of subrequests. */
const guardMs = 2_000;

/** The most logs that wait in memory. A later scan finds the others. */
const dueMax = 50_000;

/** The most logs of each kind in the hint. With more, the next instance scans all logs. */
const hintedMax = 100;

/** What the next instance of the object goes on with. Without it, that instance scans all logs, and so nothing is lost. */
interface Hint {
  readonly seenAt: number;
  /** Whether all logs with work are among `due` and `troubles`. */
  readonly isWhole: boolean;
  readonly due: readonly string[];
  readonly troubles: readonly (readonly [string, Trouble])[];
  readonly calls: readonly (readonly [string, number])[];
}

/**
 * Decides which logs of one handler get a wake, and when. Only an alarm starts wakes, at most one for each log. So the subrequests
 * of one invocation are bounded, and no chain of calls grows. The alarm does not wait for them.
 */
export class Scheduler {
  readonly deps: WakeDeps;
  readonly control: ControlEntry;
  readonly troubles: Map<string, Trouble>;
  /** When the dispatcher first had this handler in its code, ms since the epoch. */
  readonly #seenAt: number;
  /** The logs that may have work, in the order of their turns. */
  readonly #due: Set<string>;
  /** The logs with a wake in flight. */
  readonly #running = new Set<string>();
  /** How many calls for a log have begun since the last one that ended. */
  readonly #calls: Map<string, number>;
  #needsScan: boolean;
  #isScanning = false;
  #scanTrouble: Trouble | undefined;
  #changesInFlight = 0;
  #hint: string | null;

  /** `isNewCode`: an instance with other handlers may have dropped notifications since the hint was saved. */
  constructor(deps: WakeDeps, isNewCode: boolean) {
    this.deps = deps;
    this.#hint = deps.host.saved(`handler ${deps.handler.name}`);
    const hint: Partial<Hint> = JSON.parse(this.#hint ?? "{}");
    this.#seenAt = hint.seenAt ?? deps.host.now();
    this.control = new ControlEntry(deps, this.#seenAt);
    this.#needsScan = isNewCode || !hint.isWhole;
    this.#due = new Set(isNewCode ? [] : hint.due);
    this.troubles = new Map(isNewCode ? [] : hint.troubles);
    this.#calls = new Map(isNewCode ? [] : hint.calls);
    this.#save();
  }

  /** These logs have changed; null: any may have. */
  notify(logs: readonly string[] | null): void {
    if (logs === null) {
      this.#needsScan = true;
      this.#scanTrouble = undefined;
    }
    for (const log of logs ?? []) if (handles(this.deps.handler, log)) this.#add(log);
    this.#settle();
  }

  /** Runs an operator's change. It may have happened even if it fails, or if this object is lost. So a scan follows in any case. */
  async change(write: () => Promise<void>): Promise<void> {
    this.#changesInFlight += 1;
    this.#settle();
    try {
      await write();
    } finally {
      this.#changesInFlight -= 1;
      this.troubles.clear();
      this.notify(null);
    }
  }

  /** Starts what is due. Call it from an alarm. */
  run(): void {
    for (const [log, trouble] of this.troubles)
      if (trouble.pause !== null && !this.#running.has(log)) this.#add(log);
    const control = this.control.known;
    if (this.#mayScan()) void this.#scan().finally(() => this.#settle());
    if (control?.isPaused === false)
      for (const log of this.#startable()) void this.#wake(log, control).finally(() => this.#settle());
    this.#settle();
  }

  #add(log: string): void {
    // A wake follows the pause anyway. But a wake in flight may end the trouble, and has not seen this change.
    if (this.#waits(this.troubles.get(log)) && !this.#running.has(log)) return;
    if (this.#due.size < dueMax || this.troubles.has(log)) this.#due.add(log);
    else this.#needsScan = true;
  }

  #waits(trouble: Trouble | undefined): boolean {
    return !!trouble?.pause && isInForce(trouble.pause, this.deps.host.now());
  }

  /** The due logs for which there is room. The caller starts each one before it asks for the next. */
  *#startable(): Generator<string> {
    const { maxConcurrency } = this.deps.handler;
    const failing = () => [...this.#running.keys()].filter((log) => this.troubles.has(log)).length;
    for (const log of this.#due) {
      if (this.#running.size >= maxConcurrency) return;
      // Failing logs may hang again, so they get only half of the calls.
      if (this.#running.has(log) || (this.troubles.has(log) && failing() >= Math.max(1, maxConcurrency >> 1)))
        continue;
      // Suspects take turns, so that the next crash shows which one is the cause.
      if ((this.#calls.get(log) ?? 0) < suspectCrashes || !this.deps.suspect.isRunning) yield log;
    }
  }

  async #wake(log: string, control: Control): Promise<void> {
    const crashes = this.#calls.get(log) ?? 0;
    const isSuspect = crashes >= suspectCrashes;
    if (isSuspect) this.deps.suspect.isRunning = true;
    this.#due.delete(log);
    this.#running.add(log);
    const noteCall = (): void => {
      this.#calls.set(log, crashes + 1);
      this.#save();
    };
    const result = await new HandlerWake(this.deps, log, control, crashes)
      .deliver(noteCall)
      .catch((error: unknown) => {
        // No cursor has this pause, so an append during the wake would cut it short.
        this.#due.delete(log);
        return this.#postponed(this.troubles.get(log), error);
      });
    if (isSuspect) this.deps.suspect.isRunning = false;
    this.#running.delete(log);
    this.#calls.delete(log);
    if (typeof result === "string") this.troubles.delete(log);
    else this.troubles.set(log, result);
    if (result === "more") this.#due.add(log);
  }

  /** The pause after a failure of the cluster. It counts against no record. */
  #postponed(last: Trouble | undefined, error: unknown): Trouble {
    const { handler, host } = this.deps;
    console.error(`the handler ${handler.name} must wait:`, error);
    const since = last?.since ?? host.now();
    const ms = backoffMs(1, host.now() - since, host.random());
    return {
      since,
      pause: { until: host.now() + ms, ms },
      error: { message: messageOf(error), at: host.now() },
    };
  }

  #mayScan(): boolean {
    if (this.#isScanning || this.#waits(this.#scanTrouble)) return false;
    if (this.control.known === null) return this.#needsScan || this.#due.size > 0;
    return this.#needsScan && this.#due.size - this.troubles.size < dueMax / 2;
  }

  /** Reads the control entry and, if that is needed, the cursors of all logs. A shard without a leader holds up no other. */
  async #scan(): Promise<void> {
    const errors: unknown[] = [];
    const note = (error: unknown) => void errors.push(error);
    this.#isScanning = true;
    const control = await this.control.read().catch(note);
    if (control?.isPaused === false && this.#needsScan) {
      this.#needsScan = false;
      const unseen = new Set(this.troubles.keys());
      await inEach(
        () => this.deps.backend.shards,
        (shard) => this.#scanShard(shard, control, unseen).catch(note),
      );
      // A stopped log that the scan has not seen may have been deleted. Its wake finds that out.
      if (errors.length === 0) for (const log of unseen) this.#add(log);
    }
    this.#isScanning = false;
    this.#needsScan ||= errors.length > 0;
    this.#scanTrouble = errors.length > 0 ? this.#postponed(this.#scanTrouble, errors[0]) : undefined;
  }

  async #scanShard(shard: number, control: Control, unseen: Set<string>): Promise<void> {
    for await (const page of this.deps.cursors.scan(shard)) {
      for (const { name, log, tail, metadata } of page) {
        const cursor = cursorIn(metadata, log, control);
        if (cursor?.retry?.pause === null) {
          this.troubles.set(name, cursor.retry);
          unseen.delete(name);
        } else if (cursor?.replays !== control.replays || cursor.position < tail) this.#add(name);
      }
      this.#settle();
    }
  }

  /** Saves the hint, and sets the alarm for the next work. */
  #settle(): void {
    const { host } = this.deps;
    const control = this.control.known;
    // The scan after the next change finds all of that again.
    if (control?.isPaused) {
      this.#due.clear();
      this.troubles.clear();
      this.#needsScan = false;
      this.#scanTrouble = undefined;
    }
    this.#save();
    const now = host.now();
    const isBusy =
      this.#isScanning ||
      this.#running.size + this.#changesInFlight > 0 ||
      (control !== null && this.#due.size > 0);
    let at = isBusy ? now + guardMs : (this.#scanTrouble?.pause?.until ?? Number.POSITIVE_INFINITY);
    for (const [log, { pause }] of this.troubles)
      if (pause !== null && !this.#due.has(log) && !this.#running.has(log)) at = Math.min(at, pause.until);
    if (this.#mayScan() || (control !== null && !this.#startable().next().done)) at = now;
    if (Number.isFinite(at)) host.arm(at);
  }

  #save(): void {
    const fits = Math.max(this.#due.size, this.troubles.size) <= hintedMax;
    // A pause drops notifications, and the late write of a resume can end it unseen.
    const mayChange = this.#changesInFlight > 0 || this.control.known?.isPaused;
    const isWhole = fits && !this.#needsScan && !this.#isScanning && !mayChange;
    const due = isWhole ? [...this.#running, ...this.#due] : [];
    const troubles = [...this.troubles].slice(0, hintedMax);
    const hint = JSON.stringify({
      seenAt: this.#seenAt,
      isWhole,
      due,
      troubles,
      calls: [...this.#calls],
    } satisfies Hint);
    if (hint !== this.#hint) this.deps.host.save(`handler ${this.deps.handler.name}`, hint);
    this.#hint = hint;
  }
}

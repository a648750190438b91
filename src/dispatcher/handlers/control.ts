import { pack, unpack } from "../../core/log/packed.ts";
import { Problem } from "../../protocol/http/problem.ts";
import { handles } from "../../protocol/subscriptions/declarations.ts";
import type { HandlerInput } from "../../protocol/subscriptions/handler-schemas.ts";
import { slackMs } from "../../protocol/subscriptions/operation.ts";
import { Refusal } from "../../protocol/subscriptions/refusal.ts";
import { refusalProblem } from "../../routing/refusal.ts";
import { Store } from "../../routing/subscription-store.ts";
import { KeyedMutex, untilWritten } from "../registry.ts";
import { blankCursor, type Control } from "./cursors.ts";
import { readPage, startAt, type WakeDeps } from "./wake.ts";

/**
 * How long before the dispatcher knows a new handler its "tail" is, ms. The first append comes before its notification, and the
 * objects get new code up to 30 s later than the Worker (decision 22).
 */
const tailMarginMs = 60_000;

/** The replicated `Control` of one handler. The methods throw the problems of `Router`. */
export class ControlEntry {
  /** Null: it has not been read, or a write may have changed it. */
  known: Control | null = null;
  readonly #deps: WakeDeps;
  readonly #first: Control;
  readonly #mutex = new KeyedMutex<null>();

  constructor(deps: WakeDeps, createdAt: number) {
    this.#deps = deps;
    const from = deps.handler.from === "tail" ? createdAt - tailMarginMs : deps.handler.from;
    this.#first = { createdAt, from, isPaused: false, replays: 0, replayFrom: 0, resumes: 0, changedAt: 0 };
  }

  /** Creates the entry if the handler is new. */
  async read(): Promise<Control> {
    return this.known ?? this.#update((control) => control);
  }

  /** Carries out an operator's request. Also throws `Refusal`, and `overtaken` if a newer request was faster (decision 19). */
  async apply({ action, log, seq, timestamp = 0 }: HandlerInput, beganAt: number): Promise<void> {
    const { handler, host } = this.#deps;
    if (log !== undefined && !handles(handler, log))
      throw new Refusal("INVALID_REQUEST", `The handler ${handler.name} does not get the records of ${log}.`);
    const cursor = log === undefined ? null : await this.#replayed(log, seq, timestamp);
    const { replays } = await this.#update((old) => {
      if (beganAt + slackMs < old.changedAt && old.changedAt <= host.now())
        throw new Problem("overtaken", `The handler ${handler.name} was changed after this request began.`);
      const control = { ...old, changedAt: beganAt };
      if (cursor !== null) return control;
      if (action === "pause") return { ...control, isPaused: true };
      const resumes = old.resumes + 1;
      if (action === "resume") return { ...control, resumes, isPaused: false };
      const from = Math.min(old.from, timestamp);
      return { ...control, resumes, from, replays: old.replays + 1, replayFrom: timestamp };
    });
    if (cursor === null) return;
    // A call in flight expects the old version, so it can't undo this.
    const { name, id, position } = cursor;
    const outcome = await this.#deps.cursors.put(name, id, { ...blankCursor, position, replays }, null);
    if (outcome.kind === "refused") throw refusalProblem(outcome.refusal, name);
  }

  /** Where the replay of one log begins. */
  async #replayed(name: string, seq: number | undefined, timestamp: number) {
    const page = await readPage(
      this.#deps.backend,
      name,
      seq === undefined ? startAt(timestamp) : { at: "seq", seq },
      1,
    );
    if (page === null) throw refusalProblem({ reason: "log-not-found" }, name);
    const { earliest, tail, state } = page;
    if (seq !== undefined && (seq < earliest || seq > tail))
      throw new Refusal("INVALID_OFFSET", `A replay of ${name} can begin from ${earliest} to ${tail}.`);
    return { name, id: page.log, position: seq ?? Math.max(page.from, state.start) };
  }

  #update(step: (control: Control) => Control): Promise<Control> {
    const store = new Store(this.#deps.backend);
    const key = `h:${this.#deps.handler.name}`;
    const attempt = async (): Promise<Control | "conflict"> => {
      this.known = null;
      const entry = await store.entry(key);
      const before = entry && (unpack(entry.value)[0] as Control);
      const after = step(before ?? this.#first);
      const value = pack([after, crypto.randomUUID()]);
      if (after !== before && (await store.putEntry(key, value, entry?.version ?? 0)) === null)
        return "conflict";
      this.known = after;
      return after;
    };
    return this.#mutex.run(null, () => untilWritten(attempt));
  }
}

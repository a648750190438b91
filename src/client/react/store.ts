// Connects a live reader to React. It batches changes into about one render per frame, and holds them back
// while the reader is catching up.

import { startPlainTimer } from "../../isolate/timers.ts";
import { isProblem, TimberlineError } from "../errors.ts";
import type { Log } from "../log.ts";
import type { LogDefinition } from "../log-definition.ts";
import { backoffMs, eitherSignal, pause } from "../pause.ts";
import type { Timberline } from "../timberline.ts";
import type { View } from "./views.ts";

/** Whether what a component shows is up to date. */
export interface LiveStatus {
  /**
   * The status is `connecting` at first and during an outage. It is `live` when the data is up to date, even
   * if the log is empty, closed or not created yet. It is `failed` once reading has stopped with `error`.
   */
  readonly status: "connecting" | "live" | "failed";
  /**
   * If the status is `failed`, a `TimberlineError` or whatever your schema or `reduce` threw. While it is
   * `connecting`, this may say what the hook is waiting for, such as the problem `no-token`.
   */
  readonly error: Error | undefined;
}

/** Changes within this time, about one frame, are rendered together. */
const RENDER_MS = 16;
/** The pause after a reset. It lets React unmount the previous user's components before they read again. */
const RESTART_MS = 100;

/** A store for React's `useSyncExternalStore`. It reads the log only while it has a subscriber. */
export class LogStore<Value extends object> {
  readonly #client: Timberline;
  readonly #log: Log | null;
  readonly #view: View<Value>;
  readonly #empty: Value & LiveStatus;
  #current: Value & LiveStatus;

  constructor(client: Timberline, log: LogDefinition | null, view: View<Value>) {
    this.#client = client;
    this.#log = log && client.log(log);
    this.#view = view;
    this.#empty = { ...view.value(), status: "connecting", error: undefined };
    this.#current = this.#empty;
  }

  /** Returns the same object until the subscriber is notified, as React requires. */
  readonly current = (): Value & LiveStatus => this.#current;

  /** Starts reading, and returns a function that stops it. */
  readonly subscribe = (notify: () => void): (() => void) => {
    const stop = new AbortController();
    const log = this.#log;
    const onReset = (): void => {
      this.#current = this.#empty;
      notify();
    };
    if (log !== null)
      void runForEachLogin(this.#client, stop.signal, (ended) => this.#run(log, ended, notify), onReset);
    return () => {
      stop.abort();
      // React may hide a component and show it again. The store would not hear of a reset in between.
      this.#current = this.#empty;
    };
  };

  async #run(log: Log, signal: AbortSignal, notify: () => void): Promise<void> {
    let status: LiveStatus["status"];
    let error: Error | undefined;
    let hasChanged = false;
    let isScheduled = false;
    const publish = (): void => {
      isScheduled = false;
      // Hold changes back while catching up, or the component would flicker through old states.
      const showsChange = hasChanged && status !== "connecting";
      const isSame = !showsChange && status === this.#current.status && error === this.#current.error;
      if (signal.aborted || isSame) return;
      this.#current = { ...(showsChange ? this.#view.value() : this.#current), status, error };
      if (showsChange) hasChanged = false;
      notify();
    };
    const schedule = (): void => {
      if (!isScheduled) startPlainTimer(RENDER_MS, publish);
      isScheduled = true;
    };
    const onStatus = (next: LiveStatus["status"], reason?: Error): void => {
      status = next;
      // Keep the reason during the next attempt, or a message would flicker.
      error = reason ?? (next === "connecting" ? error : undefined);
      schedule();
    };
    const onChange = (): void => {
      hasChanged = true;
      schedule();
    };
    onStatus("connecting");
    try {
      const options = { signal, onStatus, allowMissing: true };
      const onOutage = (reason: Error) => onStatus("connecting", reason);
      await throughOutages(log, () => this.#view.follow(log, options, onChange), onOutage, signal);
    } catch (thrown) {
      onStatus("failed", asError(thrown));
    }
  }
}

/** Calls `run` now and after each reset of the client, with a signal that also aborts at the next reset. */
export async function runForEachLogin(
  client: Timberline,
  signal: AbortSignal,
  run: (ended: AbortSignal) => Promise<void>,
  onReset: () => void,
): Promise<void> {
  while (!signal.aborted) {
    const reset = new AbortController();
    const unsubscribe = client.onNextReset(() => reset.abort());
    const ended = eitherSignal(signal, reset.signal);
    void run(ended);
    await new Promise((resolve) => ended.addEventListener("abort", resolve));
    unsubscribe();
    if (signal.aborted) return;
    onReset();
    await pause(RESTART_MS);
  }
}

export const asError = (thrown: unknown): Error =>
  thrown instanceof Error ? thrown : new Error(String(thrown));

/**
 * Retries `follow` after temporary errors. A live reader gives up if its first request fails, but a tab that
 * is opened during an outage must recover. After a restore, starting over drops the lost records.
 */
async function throughOutages(
  log: Log,
  follow: () => Promise<void>,
  onOutage: (error: Error) => void,
  signal: AbortSignal,
): Promise<void> {
  for (let attempt = 1; ; attempt += 1) {
    try {
      return await follow();
    } catch (error) {
      if (isProblem(error, "log-not-found")) {
        if (!(await mayComeBack(log, signal))) throw error;
      } else if (!isOutage(error) && !isProblem(error, "history-changed")) throw error;
      onOutage(error);
      await pause(backoffMs(attempt), signal);
    }
  }
}

/**
 * Suppose that a tab reconnects to a new cluster before its log is restored. It should wait, as a new tab
 * would. Only a deleted log is not found despite `allowMissing`.
 */
const mayComeBack = (log: Log, signal: AbortSignal): Promise<boolean> =>
  log.page({ from: "tail", allowMissing: true, signal }).then(() => true, isOutage);

/**
 * Whether an error may pass by itself. This includes `misconfigured`, which ends when a bad build is rolled
 * back.
 */
export function isOutage(error: unknown): error is TimberlineError {
  if (!(error instanceof TimberlineError)) return false;
  const { kind, status } = error.problem;
  if (kind === "unreachable" || kind === "no-token") return true;
  return status === 429 || status >= 500;
}

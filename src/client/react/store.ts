// Connects a live reader to React. It batches changes into about one render per frame, and holds them back
// while the reader is catching up.

import { TimberlineError } from "../errors.ts";
import type { Log } from "../log.ts";
import { backoffMs, pause } from "../pause.ts";
import type { View } from "./views.ts";

/** Whether what a component shows is up to date. */
export interface LiveStatus {
  /**
   * The status is `connecting` at first and during an outage. It is `live` when the data is up to date, even
   * if the log is empty, closed or not created yet. It is `failed` once reading has stopped with `error`.
   */
  readonly status: "connecting" | "live" | "failed";
  /** If the status is `failed`, a `TimberlineError` or whatever your own function threw. */
  readonly error: Error | undefined;
}

/** Changes within this time, about one frame, are rendered together. */
const RENDER_MS = 16;

/** A store for React's `useSyncExternalStore`. It reads the log only while it has a subscriber. */
export class LogStore<Value extends object> {
  readonly #log: Log | null;
  readonly #view: View<Value>;
  #current: Value & LiveStatus;

  constructor(log: Log | null, view: View<Value>) {
    this.#log = log;
    this.#view = view;
    this.#current = { ...view.value(), status: "connecting", error: undefined };
  }

  /** Returns the same object until the subscriber is notified, as React requires. */
  readonly current = (): Value & LiveStatus => this.#current;

  /** Starts reading, and returns a function that stops it. */
  readonly subscribe = (notify: () => void): (() => void) => {
    const stop = new AbortController();
    if (this.#log !== null) void this.#run(this.#log, stop.signal, notify);
    return () => stop.abort();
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
      if (signal.aborted || (!showsChange && status === this.#current.status)) return;
      this.#current = { ...(showsChange ? this.#view.value() : this.#current), status, error };
      if (showsChange) hasChanged = false;
      notify();
    };
    const schedule = (): void => {
      if (!isScheduled) setTimeout(publish, RENDER_MS);
      isScheduled = true;
    };
    const onStatus = (next: LiveStatus["status"]): void => {
      status = next;
      schedule();
    };
    let hasRead = false;
    const onChange = (): void => {
      hasRead = true;
      hasChanged = true;
      schedule();
    };
    onStatus("connecting");
    try {
      const options = { signal, onStatus, allowMissing: true };
      // A `TypeError` before the first record can't be a bug in `reduce`. It is what a token function throws
      // when its `fetch` fails, so it is worth a retry.
      const isTemporary = (thrown: unknown) => isOutage(thrown) || (!hasRead && thrown instanceof TypeError);
      await throughOutages(() => this.#view.follow(log, options, onChange), isTemporary, signal);
    } catch (thrown) {
      error = thrown instanceof Error ? thrown : new Error(String(thrown));
      onStatus("failed");
    }
  }
}

/**
 * Retries `follow` after temporary errors. A live reader gives up if its first request fails, but a tab that
 * is opened during an outage must recover.
 */
async function throughOutages(
  follow: () => Promise<void>,
  isTemporary: (error: unknown) => boolean,
  signal: AbortSignal,
): Promise<void> {
  for (let attempt = 1; ; attempt += 1) {
    try {
      return await follow();
    } catch (error) {
      if (!isTemporary(error)) throw error;
      await pause(backoffMs(attempt), signal);
    }
  }
}

function isOutage(error: unknown): boolean {
  if (!(error instanceof TimberlineError)) return false;
  const { kind, status } = error.problem;
  return kind === "unreachable" || status === 429 || (status >= 500 && kind !== "misconfigured");
}

import { TimberlineError } from "../errors.ts";
import type { Log } from "../log.ts";
import { backoffMs, pause } from "../pause.ts";
import type { View } from "./views.ts";

/** Whether what a component shows is up to date. */
export interface LiveStatus {
  /**
   * `connecting`: at first, and during an outage. `live`: up to date, also if the log is empty, closed or not
   * created yet. `failed`: the reading has ended with `error`.
   */
  readonly status: "connecting" | "live" | "failed";
  /** Only if it has failed: a `TimberlineError`, or what your own function threw. */
  readonly error: Error | undefined;
}

/** Changes within this time are rendered together, ms. It is about one frame. */
const RENDER_MS = 16;

/** A view of a log, as a store for React's `useSyncExternalStore`. It reads while it has its subscriber. */
export class LogStore<Value extends object> {
  readonly #log: Log | null;
  readonly #view: View<Value>;
  #current: Value & LiveStatus;

  constructor(log: Log | null, view: View<Value>) {
    this.#log = log;
    this.#view = view;
    this.#current = { ...view.value(), status: "connecting", error: undefined };
  }

  /** The same object until the subscriber is notified. */
  readonly current = (): Value & LiveStatus => this.#current;

  /** Begins to read. Returns the function that ends it. */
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
      // A reader that catches up would show each old state for a moment.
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
      // Before the first record, a `TypeError` is not from `reduce`: a token function has failed to fetch.
      const mayPass = (thrown: unknown) => isOutage(thrown) || (!hasRead && thrown instanceof TypeError);
      await throughOutages(() => this.#view.follow(log, options, onChange), mayPass, signal);
    } catch (thrown) {
      error = thrown instanceof Error ? thrown : new Error(String(thrown));
      onStatus("failed");
    }
  }
}

/** A live reader gives up if its first request fails. But a page that opens during an outage must recover. */
async function throughOutages(
  follow: () => Promise<void>,
  mayPass: (error: unknown) => boolean,
  signal: AbortSignal,
): Promise<void> {
  for (let attempt = 1; ; attempt += 1) {
    try {
      return await follow();
    } catch (error) {
      if (!mayPass(error)) throw error;
      await pause(backoffMs(attempt), signal);
    }
  }
}

function isOutage(error: unknown): boolean {
  if (!(error instanceof TimberlineError)) return false;
  const { kind, status } = error.problem;
  return kind === "unreachable" || status === 429 || (status >= 500 && kind !== "misconfigured");
}

// Connects a state's reader to React. All components that show the same state share one reader.

import { backoffMs, pause } from "../pause.ts";
import type { Timberline } from "../timberline.ts";
import { asError, isOutage, type LiveStatus, runForEachLogin } from "./store.ts";

interface Shown extends LiveStatus {
  readonly state: unknown;
}

/** A store for React's `useSyncExternalStore`. */
interface StateStore {
  readonly current: () => Shown;
  readonly subscribe: (notify: () => void) => () => void;
}

export const noState: Shown = { state: undefined, status: "connecting", error: undefined };

/** The states that have subscribers. A render adds none, because it may be discarded or run on a server. */
const sharedStates = new WeakMap<Timberline, Map<string, SharedState>>();

export function stateStore(client: Timberline, handler: string, log: string | null): StateStore {
  const states = sharedStates.get(client) ?? new Map<string, SharedState>();
  sharedStates.set(client, states);
  const key = JSON.stringify([handler, log]);
  return {
    current: () => states.get(key)?.current ?? noState,
    subscribe(notify) {
      if (log === null) return () => {};
      const shared = states.get(key) ?? new SharedState(client, handler, log);
      states.set(key, shared);
      shared.add(notify);
      // If one component replaces another, React unsubscribes the old one just before it subscribes the new.
      const stopIfUnused = (): void => {
        if (shared.listeners.size > 0 || states.get(key) !== shared) return;
        states.delete(key);
        shared.stop();
      };
      return () => {
        shared.listeners.delete(notify);
        queueMicrotask(stopIfUnused);
      };
    },
  };
}

class SharedState {
  current = noState;
  readonly listeners = new Set<() => void>();
  readonly #client: Timberline;
  readonly #handler: string;
  readonly #log: string;
  #stop = new AbortController();
  #isReading = false;

  constructor(client: Timberline, handler: string, log: string) {
    this.#client = client;
    this.#handler = handler;
    this.#log = log;
  }

  /**
   * After a failure, a new subscriber tries again, but the status stays `failed` meanwhile. A component that
   * is only shown with that status would otherwise be mounted and unmounted without end.
   */
  add(notify: () => void): void {
    this.listeners.add(notify);
    if (this.#isReading) return;
    this.stop();
    this.#stop = new AbortController();
    const run = (signal: AbortSignal) => this.#run(signal);
    void runForEachLogin(this.#client, this.#stop.signal, run, () => this.#show(noState));
  }

  stop(): void {
    this.#stop.abort();
  }

  async #run(signal: AbortSignal): Promise<void> {
    this.#isReading = true;
    const show = (change: Partial<Shown>): void => {
      if (!signal.aborted) this.#show({ ...this.current, ...change });
    };
    const onStatus = (status: LiveStatus["status"], error?: Error): void => show({ status, error });
    for (let attempt = 1; !signal.aborted; attempt += 1) {
      try {
        const states = this.#client.handler(this.#handler).follow(this.#log, { signal, onStatus });
        for await (const { state } of states) show({ state, status: "live", error: undefined });
      } catch (error) {
        if (signal.aborted) return;
        if (!isOutage(error)) {
          this.#isReading = false;
          // The log may be erased, or the user may have lost the right to see it.
          return show({ state: undefined, status: "failed", error: asError(error) });
        }
        onStatus("connecting", error);
        await pause(backoffMs(attempt));
      }
    }
  }

  #show(next: Shown): void {
    const { state, status, error } = this.current;
    if (next.state === state && next.status === status && next.error === error) return;
    this.current = next;
    for (const notify of this.listeners) notify();
  }
}

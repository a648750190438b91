/**
 * Hooks for polling, history and routing. Every request is billed, so polling stops in a hidden tab and slows
 * down while the user is idle.
 */
import { useEffect, useState } from "preact/hooks";
import { isProblem } from "../client/errors.ts";
import type { Timberline } from "../client/timberline.ts";
import { IDLE_AFTER_MS, IDLE_POLL_MS } from "./intervals.ts";
import { useSession } from "./session.ts";

/** The result of `useQuery` so far. */
export interface QueryState<T> {
  /** The latest result, or undefined until the first one arrives. */
  readonly value?: T;
  /** When that result arrived, in milliseconds since the epoch. */
  readonly at?: number;
  /**
   * The error of the last attempt, if it failed. An unreachable API is reported by `HealthBanner` instead.
   */
  readonly error?: unknown;
  /** Runs the query again immediately. */
  readonly refetch: () => void;
}

/** The pause after an attempt that did not reach the API. */
const RETRY_MS = 1_000;

/**
 * Runs `ask` on mount and whenever `subject` changes, retrying while the API is unreachable. With `everyMs`,
 * it polls again that long after each result. Polling stops if `isCostly` returns true for a result.
 */
export function useQuery<T>(
  ask: (signal: AbortSignal) => Promise<T>,
  subject: unknown,
  everyMs?: number,
  isCostly?: (value: T) => boolean,
): QueryState<T> {
  const [answer, setAnswer] = useState<Omit<QueryState<T>, "refetch">>({});
  const [round, setRound] = useState(0);
  const intervalMs = useInterval(everyMs);
  useEffect(() => {
    const stop = new AbortController();
    const { signal } = stop;
    let timer: ReturnType<typeof setTimeout> | undefined;
    const run = async (): Promise<void> => {
      if (document.hidden) return document.addEventListener("visibilitychange", run, { once: true, signal });
      let pauseMs = intervalMs;
      try {
        const value = await ask(signal);
        if (!signal.aborted) setAnswer({ value, at: Date.now() });
        if (isCostly?.(value)) return;
      } catch (error) {
        const isUnreachable = isProblem(error, "unreachable");
        if (isUnreachable) pauseMs = RETRY_MS;
        // A retry can't help, because the token stays the same.
        if (isProblem(error, "forbidden")) pauseMs = undefined;
        if (!isUnreachable && !signal.aborted) setAnswer((before) => ({ ...before, error }));
      }
      if (pauseMs !== undefined && !signal.aborted) timer = setTimeout(run, pauseMs);
    };
    void run();
    return () => {
      stop.abort();
      clearTimeout(timer);
    };
  }, [subject, round, intervalMs]);
  return { ...answer, refetch: () => setRound((before) => before + 1) };
}

/** Whether the user has been active recently. `App` calls this once and shares it through the session. */
export function useUserActivity(): boolean {
  const [isUserActive, setUserActive] = useState(true);
  useEffect(() => {
    let timer: ReturnType<typeof setTimeout> | undefined;
    const onActivity = (): void => {
      clearTimeout(timer);
      timer = setTimeout(() => setUserActive(false), IDLE_AFTER_MS);
      setUserActive(true);
    };
    for (const type of ["pointermove", "pointerdown", "keydown", "wheel", "visibilitychange"])
      document.addEventListener(type, onActivity, { capture: true, passive: true });
    onActivity();
  }, []);
  return isUserActive;
}

/** The effective polling interval: `everyMs`, or a longer one while the user is idle. */
export function useInterval<T extends number | undefined>(everyMs: T): T | number {
  return useSession().isUserActive || everyMs === undefined ? everyMs : IDLE_POLL_MS;
}

/** A polled value and its arrival time, in milliseconds since the epoch. */
export interface Polled<T> {
  readonly value: T;
  readonly at: number;
}

/**
 * Creates a hook that builds a history by calling `add` with each pair of successive results. The history is
 * stored per client, so it survives leaving and reopening a view. It resets when the shard changes. `at` is
 * when the result arrived, which may be before the view was opened.
 */
export function historyHook<T, H>(
  add: (history: readonly H[], before: Polled<T>, now: Polled<T>) => readonly H[],
) {
  const kept = new WeakMap<
    Timberline,
    { readonly history: readonly H[]; readonly last: Polled<T>; readonly shard: string }
  >();
  return (answer: T | undefined, shard: string, at = Date.now()): readonly H[] => {
    const { client } = useSession();
    const before = kept.get(client);
    const { history = [], last } = before?.shard === shard ? before : {};
    if (answer === undefined || answer === last?.value) return history;
    const now = { value: answer, at };
    const next = last ? add(history, last, now) : history;
    kept.set(client, { history: next, last: now, shard });
    return next;
  };
}

/** The parts of the URL's fragment: `["logs", "a/b"]` for `#/logs/a%2Fb`. */
export function useRoute(): readonly string[] {
  const [hash, setHash] = useState(location.hash);
  useEffect(() => {
    const follow = (): void => setHash(location.hash);
    addEventListener("hashchange", follow);
    return () => removeEventListener("hashchange", follow);
  }, []);
  return hash.replace(/^#\/?/, "").split("/").map(decoded);
}

/** Decodes a part of the fragment, which a person may have typed wrongly. */
function decoded(part: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    return part;
  }
}

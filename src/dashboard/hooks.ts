import { useEffect, useState } from "preact/hooks";
import { isProblem } from "../client/errors.ts";
import type { Timberline } from "../client/timberline.ts";
import { attendedMs, unattendedEveryMs } from "./intervals.ts";
import { useSession } from "./session.ts";

/** The result of `useAnswer` so far. */
export interface Asked<T> {
  /** The last answer; undefined: there is none yet. */
  readonly value?: T;
  /** Why the last attempt was refused or failed; undefined: no failure. `Verdict` reports an API that does not answer. */
  readonly error?: unknown;
  /** Asks again at once. */
  readonly again: () => void;
}

/** The pause after an attempt that did not reach the API, ms. */
const unreachedMs = 1_000;

/**
 * Asks when the component appears and when `subject` changes, until there is an answer. With `everyMs` it asks again that long
 * after each answer, while the dashboard is visible. A dashboard that nobody uses asks less often.
 */
export function useAnswer<T>(
  ask: (signal: AbortSignal) => Promise<T>,
  subject: unknown,
  everyMs?: number,
): Asked<T> {
  const [answer, setAnswer] = useState<Omit<Asked<T>, "again">>({});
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
        if (!signal.aborted) setAnswer({ value });
      } catch (error) {
        const isUnreached = isProblem(error, "unreachable");
        if (isUnreached) pauseMs = unreachedMs;
        // A retry can't help, because the token stays the same.
        if (isProblem(error, "forbidden")) pauseMs = undefined;
        if (!isUnreached && !signal.aborted) setAnswer((before) => ({ ...before, error }));
      }
      if (pauseMs !== undefined && !signal.aborted) timer = setTimeout(run, pauseMs);
    };
    void run();
    return () => {
      stop.abort();
      clearTimeout(timer);
    };
  }, [subject, round, intervalMs]);
  return { ...answer, again: () => setRound((before) => before + 1) };
}

/** Whether somebody has used the dashboard lately. The frame calls it once, and the session tells all other parts. */
export function useAttention(): boolean {
  const [isAttended, setAttended] = useState(true);
  useEffect(() => {
    let timer: ReturnType<typeof setTimeout> | undefined;
    const attend = (): void => {
      clearTimeout(timer);
      timer = setTimeout(() => setAttended(false), attendedMs);
      setAttended(true);
    };
    for (const type of ["pointermove", "pointerdown", "keydown", "wheel", "visibilitychange"])
      document.addEventListener(type, attend, { capture: true, passive: true });
    attend();
  }, []);
  return isAttended;
}

/** The pause between two requests: `everyMs`, or longer on a dashboard that nobody uses. */
export function useInterval<T extends number | undefined>(everyMs: T): T | number {
  return useSession().isAttended || everyMs === undefined ? everyMs : unattendedEveryMs;
}

/** An answer, and when it came: ms since the epoch. */
export interface Look<T> {
  readonly value: T;
  readonly at: number;
}

/**
 * Makes a hook for a history that `add` builds from each pair of successive answers. Each client has one such history, so a view
 * that is opened again continues it. A history is about one shard, and begins again for another.
 */
export function historyHook<T, H>(
  add: (history: readonly H[], before: Look<T>, now: Look<T>) => readonly H[],
) {
  const kept = new WeakMap<
    Timberline,
    { readonly history: readonly H[]; readonly last: Look<T>; readonly shard: string }
  >();
  return (answer: T | undefined, shard = "0"): readonly H[] => {
    const { client } = useSession();
    const before = kept.get(client);
    const { history = [], last } = before?.shard === shard ? before : {};
    if (answer === undefined || answer === last?.value) return history;
    const now = { value: answer, at: Date.now() };
    const next = last ? add(history, last, now) : history;
    kept.set(client, { history: next, last: now, shard });
    return next;
  };
}

/** The parts of the address within the dashboard: `["logs", "a/b"]` for `#/logs/a%2Fb`. */
export function useAddress(): readonly string[] {
  const [hash, setHash] = useState(location.hash);
  useEffect(() => {
    const follow = (): void => setHash(location.hash);
    addEventListener("hashchange", follow);
    return () => removeEventListener("hashchange", follow);
  }, []);
  return hash.replace(/^#\/?/, "").split("/").map(decoded);
}

/** Decodes a part of the address, which a person may have typed wrongly. */
function decoded(part: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    return part;
  }
}

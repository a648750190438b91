import { useEffect, useState } from "preact/hooks";
import { isProblem } from "../client/errors.ts";
import type { Timberline } from "../client/timberline.ts";
import { attendedMs, unattendedEveryMs } from "./paces.ts";
import { useTimberline } from "./session.ts";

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
 * after each answer, while the page is visible. A page that nobody uses asks less often.
 */
export function useAnswer<T>(
  ask: (signal: AbortSignal) => Promise<T>,
  subject: unknown,
  everyMs?: number,
): Asked<T> {
  const [answer, setAnswer] = useState<Omit<Asked<T>, "again">>({});
  const [round, setRound] = useState(0);
  const paceMs = usePace(everyMs);
  useEffect(() => {
    const stop = new AbortController();
    let timer: ReturnType<typeof setTimeout> | undefined;
    const run = async (): Promise<void> => {
      let pauseMs = paceMs;
      try {
        await visible(stop.signal);
        const value = await ask(stop.signal);
        if (!stop.signal.aborted) setAnswer({ value });
      } catch (error) {
        const isUnreached = isProblem(error, "unreachable");
        if (isUnreached) pauseMs = unreachedMs;
        // A retry can't help, because the token stays the same.
        if (isProblem(error, "forbidden")) pauseMs = undefined;
        if (!isUnreached && !stop.signal.aborted) setAnswer((before) => ({ ...before, error }));
      }
      if (pauseMs !== undefined && !stop.signal.aborted) timer = setTimeout(run, pauseMs);
    };
    void run();
    return () => {
      stop.abort();
      clearTimeout(timer);
    };
  }, [subject, round, paceMs]);
  return { ...answer, again: () => setRound((before) => before + 1) };
}

/** Waits until somebody can see the page, or the signal is aborted. */
function visible(signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (!document.hidden) return resolve();
    document.addEventListener("visibilitychange", () => resolve(), { once: true, signal });
    signal.addEventListener("abort", () => resolve(), { once: true });
  });
}

const listeners = new Set<(isAttended: boolean) => void>();
let isAttended = true;
let timer: ReturnType<typeof setTimeout> | undefined;

function tell(now: boolean): void {
  isAttended = now;
  for (const listener of listeners) listener(now);
}

function attend(): void {
  clearTimeout(timer);
  timer = setTimeout(() => tell(false), attendedMs);
  if (!isAttended) tell(true);
}

for (const type of ["pointermove", "pointerdown", "keydown", "wheel", "visibilitychange"])
  document.addEventListener(type, attend, { capture: true, passive: true });
attend();

/** Whether somebody has used the page lately. */
export function useAttended(): boolean {
  const [known, setKnown] = useState(isAttended);
  useEffect(() => {
    setKnown(isAttended);
    listeners.add(setKnown);
    return () => void listeners.delete(setKnown);
  }, []);
  return known;
}

/** The pause between two requests: `everyMs`, or longer on a page that nobody uses. */
export function usePace<T extends number | undefined>(everyMs: T): T | number {
  return useAttended() || everyMs === undefined ? everyMs : unattendedEveryMs;
}

/** An answer, and when it came: ms since the epoch. */
export interface Look<T> {
  readonly value: T;
  readonly at: number;
}

interface Kept<T, H> {
  readonly history: H;
  readonly last?: Look<T>;
}

/** One history for each client. A history outlives the view that shows it. */
export type Histories<T, H> = WeakMap<Timberline, Kept<T, H>>;

/** A history that `add` builds from each pair of successive answers. A view that is opened again continues its history. */
export function useHistory<T, H>(
  histories: Histories<T, H>,
  answer: T | undefined,
  add: (history: H, before: Look<T>, now: Look<T>) => H,
  first: H,
): H {
  const client = useTimberline();
  const [kept, setKept] = useState<Kept<T, H>>(histories.get(client) ?? { history: first });
  useEffect(() => {
    if (answer === undefined) return;
    const now = { value: answer, at: Date.now() };
    const { history, last } = histories.get(client) ?? kept;
    const next = { history: last ? add(history, last, now) : history, last: now };
    histories.set(client, next);
    setKept(next);
  }, [answer]);
  return kept.history;
}

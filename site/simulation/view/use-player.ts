import { useEffect, useMemo, useReducer, useState } from "preact/hooks";
import { Film } from "../film.ts";
import type { Run } from "../run.ts";
import type { Story } from "../stories/story.ts";
import type { Action } from "../world/action.ts";
import { isRoutine } from "./mark.ts";

/** How many ms pass in the world in one ms of the visitor. */
const PACE = 1 / 12;

/** How much faster it is while nothing is on its way … */
const SILENT = 6;

/** … and while a story waits for something, and only heartbeats are on their way. */
const WAITING = 3;

/** The time between two pictures for a visitor that wants no motion, ms. */
const STILL_MS = 700;

/** Longer than any part of a story, ms. */
const LONG = 60_000;

export interface Player {
  readonly film: Film;
  readonly isPlaying: boolean;
  readonly speed: number;
  readonly setSpeed: (speed: number) => void;
  readonly toggle: () => void;
  readonly back: () => void;
  /** Goes on to the next event that can be seen. */
  readonly step: () => void;
  readonly seek: (to: number) => void;
  /** Changes the world, and lets time pass so that the visitor sees what follows. */
  readonly act: (action: Action) => void;
}

function paceOf({ world, isOver }: Run): number {
  const { flights } = world.network;
  if (flights.size === 0) return PACE * SILENT;
  const isWaiting = !isOver && [...flights].every(({ mail }) => isRoutine(mail, world.committed.length));
  return isWaiting ? PACE * WAITING : PACE;
}

export function usePlayer(story: Story): Player {
  const film = useMemo(() => new Film(story), [story]);
  const [isPlaying, setPlaying] = useState(false);
  const [speed, setSpeed] = useState(1);
  const [, redraw] = useReducer((count: number) => count + 1, 0);
  const isStill = useMemo(() => matchMedia("(prefers-reduced-motion: reduce)").matches, []);

  useEffect(() => {
    if (!isPlaying) return;
    let last = performance.now();
    let handle = requestAnimationFrame(function frame(now) {
      handle = requestAnimationFrame(frame);
      if (isStill && now - last < STILL_MS) return;
      // A page in the background gets no frames. It goes on where it was.
      const ms = isStill ? STILL_MS : Math.min(50, now - last);
      last = now;
      if (film.play(ms * speed * paceOf(film.run))) setPlaying(false);
      redraw(0);
    });
    return () => cancelAnimationFrame(handle);
  }, [film, isPlaying, isStill, speed]);

  const still = (change: () => void) => (): void => {
    setPlaying(false);
    change();
    redraw(0);
  };
  return {
    ...{ film, isPlaying, speed, setSpeed },
    toggle: () => {
      if (isStill && !film.run.isOver) still(() => film.play(LONG))();
      else setPlaying(!isPlaying);
    },
    back: still(() => film.back()),
    step: still(() => film.step()),
    seek: (to) => still(() => film.seek(to))(),
    act: (action) => {
      film.act(action);
      setPlaying(true);
      redraw(0);
    },
  };
}

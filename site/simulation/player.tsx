import { useEffect, useMemo, useReducer, useState } from "preact/hooks";
import { Film, type Run, type Story } from "./film.ts";
import { Logs } from "./logs.tsx";
import { isRoutine, Stage } from "./stage.tsx";
import type { Action, World } from "./world.ts";

/** How many lines fit into a short list. */
const LINES = 10;

const recentLines = ({ lines }: World) => lines.map(({ text }, number) => ({ number, text })).slice(-LINES);

interface PlayerProps {
  readonly story: Story;
  readonly title: string;
  /** The address of the story after this one. */
  readonly next: string | null;
}

/** A story, and the world in which it happens, for the visitor to watch and to change. */
export function Player({ story, title, next }: PlayerProps) {
  const playback = usePlayback(story);
  const { world } = playback.film.run;
  return (
    <article class="player">
      <Caption playback={playback} title={title} next={next} />
      <div class="world">
        <div>
          <Stage world={world} act={playback.act} />
          <Controls playback={playback} />
          <p class="soft legend">
            The nodes run the same code as a real cluster. Only the network, the disks and the clocks are
            simulated. A follower's ring is its timer: each heartbeat fills it, and when it is empty, the node
            asks for votes. To cut a link, click it.
          </p>
        </div>
        <div>
          <Logs world={world} act={playback.act} />
          <p class="soft legend">
            A solid entry is known to be committed, a dashed one is not. Its small number is its term.
          </p>
          <div class="lines" role="log" aria-label="What happened">
            <ol>
              {recentLines(world).map(({ number, text }) => (
                <li key={number}>{text}</li>
              ))}
            </ol>
          </div>
        </div>
      </div>
    </article>
  );
}

interface CaptionProps extends Omit<PlayerProps, "story"> {
  readonly playback: Playback;
}

/** What has just happened, in words, and the button to continue. */
function Caption({ playback, title, next }: CaptionProps) {
  const { film, isPlaying, toggle, back } = playback;
  const { story, run } = film;
  const { beatEnds, isLeft, isOver } = run;
  const { length } = story.beats;
  const isAtEnd = isOver && !isLeft && length > 0;
  const left =
    length === 0
      ? story.intro
      : "You have changed something, so from here on it is your own story. See what happens.";
  return (
    <header class="caption">
      <h1 tabIndex={-1}>{title}</h1>
      <p role="status" class={isPlaying && !isOver ? "soft" : undefined}>
        {isLeft ? left : (story.beats[beatEnds.length - 1]?.text ?? story.intro)}
      </p>
      <div class="row">
        <button type="button" class={isAtEnd ? undefined : "primary"} onClick={toggle}>
          {isPlaying ? "Pause" : film.now === 0 ? "Play" : "Continue"}
        </button>
        {isAtEnd && next !== null && (
          <a class="button primary" href={next}>
            Next story
          </a>
        )}
        <button type="button" class="quiet" disabled={film.now === 0 && !isLeft} onClick={back}>
          {length === 0 ? "Start again" : isLeft ? "Back to the story" : "Back"}
        </button>
        {length > 0 && (
          <span class="soft grow count">
            {beatEnds.length} of {length}
          </span>
        )}
      </div>
    </header>
  );
}

const speeds = [
  [0.3, "slow"],
  [1, "normal"],
  [3, "fast"],
] as const;

/** The clock of the world: it can be rewound, stepped, and slowed. */
function Controls({ playback }: { readonly playback: Playback }) {
  const { film, speed, setSpeed, seek, step } = playback;
  return (
    <div class="row controls">
      <input
        type="range"
        class="grow"
        aria-label="Time, ms"
        min={0}
        max={Math.ceil(film.end)}
        value={Math.round(film.now)}
        onInput={({ currentTarget }) => seek(Number(currentTarget.value))}
      />
      <span class="soft time">{Math.round(film.now)} ms</span>
      <button type="button" onClick={step}>
        Step
      </button>
      <select
        aria-label="Speed"
        value={speed}
        onChange={({ currentTarget }) => setSpeed(Number(currentTarget.value))}
      >
        {speeds.map(([value, name]) => (
          <option key={name} value={value}>
            {name}
          </option>
        ))}
      </select>
    </div>
  );
}

/** How many ms pass in the world in one ms of the visitor. */
const TIME_SCALE = 1 / 12;

/** How much faster time passes while nothing is on its way. */
const SILENT = 6;

/** How much faster time passes while a story waits, and only heartbeats are on their way. */
const WAITING = 3;

/** The time between two pictures for a visitor that wants no motion. */
const STILL_MS = 700;

/** A time longer than any part of a story, in milliseconds. */
const LONG = 60_000;

interface Playback {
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

function timeScaleOf({ world, isOver }: Run): number {
  const { flights } = world.network;
  if (flights.size === 0) return TIME_SCALE * SILENT;
  const isWaiting = !isOver && [...flights].every(({ mail }) => isRoutine(mail, world.committed.length));
  return isWaiting ? TIME_SCALE * WAITING : TIME_SCALE;
}

function usePlayback(story: Story): Playback {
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
      if (film.play(ms * speed * timeScaleOf(film.run))) setPlaying(false);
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
    film,
    isPlaying,
    speed,
    setSpeed,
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

import type { Player } from "./use-player.ts";

interface CaptionProps {
  readonly player: Player;
  readonly title: string;
  /** The address of the story after this one. */
  readonly next: string | null;
}

/** What has just happened, in words, and the way on. */
export function Caption({ player, title, next }: CaptionProps) {
  const { film, isPlaying, toggle, back } = player;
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

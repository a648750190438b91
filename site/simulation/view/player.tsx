import type { Story } from "../stories/story.ts";
import type { World } from "../world/world.ts";
import { Caption } from "./caption.tsx";
import { Controls } from "./controls.tsx";
import { Logs } from "./logs.tsx";
import { Stage } from "./stage.tsx";
import { usePlayer } from "./use-player.ts";

/** Lines that fit into a short list. */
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
  const player = usePlayer(story);
  const { world } = player.film.run;
  return (
    <article class="player">
      <Caption {...{ player, title, next }} />
      <div class="world">
        <div>
          <Stage world={world} act={player.act} />
          <Controls player={player} />
          <p class="soft legend">
            The nodes run the same code as a real cluster. Only the network, the disks and the clocks are
            simulated. A follower's ring is its timer: each heartbeat fills it, and when it is empty, the node
            asks for votes. To cut a link, click it.
          </p>
        </div>
        <div>
          <Logs world={world} act={player.act} />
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

import type { Story } from "./stories/story.ts";
import { agree, isAnswered } from "./stories/story.ts";
import type { Action } from "./world/action.ts";
import { World } from "./world/world.ts";

/** The same numbers in each run, so that a story can be told. They differ little, so that the nodes keep their order. */
function draws(): () => number {
  let last = 0;
  return () => {
    last = (last + 0.618) % 1;
    return last / 4;
  };
}

/** One run of a story: its world, and how far it has got. Two runs of a story with the same actions are the same. */
export class Run {
  readonly world: World;
  readonly story: Story;
  /** When the story began, on the clock of the world. */
  readonly beganAt: number;
  /** How many events there were since. */
  steps = 0;
  /** After how many events each beat ended that is over. */
  readonly beatEnds: number[] = [];
  /** The visitor has changed something, so the story may not be true any more. */
  isLeft = false;

  constructor(story: Story) {
    this.story = story;
    this.world = new World({ order: story.order, random: draws() });
    this.#settle();
    this.beganAt = this.world.now;
    this.world.lines.length = 0;
    for (const action of story.opening) this.world.act(action);
  }

  /** Whether the story does not stop any more. */
  get isOver(): boolean {
    return this.isLeft || this.beatEnds.length === this.story.beats.length;
  }

  step(): void {
    this.world.step();
    this.steps += 1;
    const beat = this.isOver ? undefined : this.story.beats[this.beatEnds.length];
    if (beat === undefined || !beat.until(this.world)) return;
    this.beatEnds.push(this.steps);
    for (const action of beat.next ?? []) this.world.act(action);
  }

  act(action: Action): void {
    this.isLeft = true;
    this.world.act(action);
  }

  /** Elects the first leader and appends the record A. */
  #settle(): void {
    const { world } = this;
    while (world.committed.length === 0) world.step();
    world.act({ kind: "append" });
    while (!(isAnswered("A")(world) && agree(world))) world.step();
  }
}

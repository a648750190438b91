import { Run } from "./run.ts";
import type { Story } from "./stories/story.ts";
import type { Action } from "./world/action.ts";

/** What the visitor did, and when: after so many events, at this time. */
interface Cue {
  readonly steps: number;
  readonly at: number;
  readonly action: Action;
}

/**
 * A run that can be set back. It keeps no copies: to go back it begins again, and repeats what the visitor did until then.
 */
export class Film {
  readonly story: Story;
  #run: Run;
  #cues: readonly Cue[] = [];
  /** How many of the cues have been repeated. */
  #repeated = 0;
  #end = 0;

  constructor(story: Story) {
    this.story = story;
    this.#run = new Run(story);
  }

  get run(): Run {
    return this.#run;
  }

  /** Since the story began, ms. */
  get now(): number {
    return this.#run.world.now - this.#run.beganAt;
  }

  /** How far the film has been played, ms. */
  get end(): number {
    return Math.max(this.#end, this.now);
  }

  /** Goes on, but not beyond the end of a beat. True: it has come to one. */
  play(ms: number): boolean {
    const { beatEnds, world } = this.#run;
    const { length } = beatEnds;
    const until = world.now + ms;
    while (beatEnds.length === length && this.#next(until)) {}
    if (beatEnds.length > length) return true;
    world.rest(until);
    return false;
  }

  /** Goes on to the next event that can be seen: mail leaves or arrives, or there is something to tell. */
  step(): void {
    const { network, lines } = this.#run.world;
    const [before, told] = [[...network.flights], lines.length];
    const isSame = (): boolean =>
      lines.length === told &&
      network.flights.size === before.length &&
      before.every((flight) => network.flights.has(flight));
    while (isSame() && this.#next(Number.MAX_VALUE)) {}
  }

  /** Goes back to the end of the last beat before this moment, or to the beginning. What the visitor changed is undone. */
  back(): void {
    const { beatEnds, steps, isLeft } = this.#run;
    const end = beatEnds.findLast((end) => isLeft || end < steps) ?? 0;
    this.#cues = [];
    this.#end = 0;
    this.#begin();
    while (this.#run.steps < end) this.#run.step();
  }

  /** Goes to a moment between the beginning and the end. */
  seek(to: number): void {
    this.#end = this.end;
    if (to < this.now) this.#begin();
    const until = this.#run.beganAt + to;
    while (this.#next(until)) {}
    this.#run.world.rest(until);
  }

  /** The visitor changes something now. What came after this moment did not happen. */
  act(action: Action): void {
    const { steps, world } = this.#run;
    this.#cues = [...this.#cues.slice(0, this.#repeated), { steps, at: world.now, action }];
    this.#repeated += 1;
    this.#end = 0;
    this.#run.act(action);
  }

  #begin(): void {
    this.#run = new Run(this.story);
    this.#repeated = 0;
  }

  /** Repeats the next cue, or takes the next step, if that is due. */
  #next(until: number): boolean {
    const { steps, world } = this.#run;
    const cue = this.#cues[this.#repeated];
    if (cue !== undefined && cue.steps === steps) {
      if (cue.at > until) return false;
      world.rest(cue.at);
      this.#repeated += 1;
      this.#run.act(cue.action);
      return true;
    }
    if (world.nextAt > until) return false;
    this.#run.step();
    return true;
  }
}

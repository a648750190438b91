import type { NodeId } from "../../src/raft/types.ts";
import { textOf } from "./appends.ts";
import { type Action, World } from "./world.ts";

/** A part of a story. Time passes until something has happened, then the story stops and says what it was. */
interface Beat {
  readonly until: (world: World) => boolean;
  /** Actions that run as soon as it has happened, before the story stops. */
  readonly next?: readonly Action[];
  /** One to three sentences. */
  readonly text: string;
}

/** A scenario. It begins in a settled cluster, with the record A in its log. */
export interface Story {
  /** The story's part of the address. */
  readonly id: string;
  readonly title: string;
  /** The nodes: the first leads at the beginning, and if it is lost, the second campaigns first. */
  readonly order: readonly NodeId[];
  /** The situation at the beginning, and what happens first. */
  readonly intro: string;
  readonly opening: readonly Action[];
  readonly beats: readonly Beat[];
}

/** Whether a node has a record in its log, safe from a crash. */
export const holds =
  (id: NodeId, text: string) =>
  (world: World): boolean => {
    const { disk } = world.server(id);
    return disk.log.some((entry) => textOf(entry) === text && disk.durable.log.includes(entry));
  };

export const isCommitted =
  (text: string) =>
  ({ committed }: World): boolean =>
    committed.some((entry) => textOf(entry) === text);

/** Whether the client knows that its record is in the log. */
export const isAnswered =
  (text: string) =>
  ({ client }: World): boolean =>
    client.records.some((record) => record.text === text && record.position !== null);

/** Whether a node leads, and has committed an entry of its term. */
export const leads =
  (id: NodeId) =>
  (world: World): boolean => {
    const { state } = world.server(id);
    return state?.role.name === "leader" && state.commitIndex >= state.role.termStart;
  };

/** Whether all nodes are up, have the same log, and know that all of it is committed. */
export function agree({ servers, committed }: World): boolean {
  return servers.every(
    ({ state }) => state?.lastIndex === committed.length && state.commitIndex === committed.length,
  );
}

/** What the visitor did, and when: the number of events before it, and its time. */
interface Cue {
  readonly steps: number;
  readonly at: number;
  readonly action: Action;
}

/**
 * A run that can be rewound. It keeps no copies: to go back it begins again, and repeats what the visitor did
 * until then.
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

  /** The time since the story began, in milliseconds. */
  get now(): number {
    return this.#run.world.now - this.#run.beganAt;
  }

  /** How far the film has been played, in milliseconds. */
  get end(): number {
    return Math.max(this.#end, this.now);
  }

  /** Plays on, but not beyond the end of a beat. Returns whether it has reached one. */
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
    const [before, linesBefore] = [[...network.flights], lines.length];
    const isSame = (): boolean =>
      lines.length === linesBefore &&
      network.flights.size === before.length &&
      before.every((flight) => network.flights.has(flight));
    while (isSame() && this.#next(Number.MAX_VALUE)) {}
  }

  /**
   * Goes back to the end of the last beat before this moment, or to the beginning. What the visitor changed
   * is undone.
   */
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

  /** The visitor changes something now. Everything after this moment is discarded. */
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

/**
 * Random numbers that are the same in each run, so that a story can be told. They differ little, so that the
 * nodes keep their order.
 */
function draws(): () => number {
  let last = 0;
  return () => {
    last = (last + 0.618) % 1;
    return last / 4;
  };
}

/**
 * One run of a story: its world, and how far it has got. Two runs of a story with the same actions are the
 * same.
 */
export class Run {
  readonly world: World;
  readonly story: Story;
  /** When the story began, on the clock of the world. */
  readonly beganAt: number;
  /** How many events there were since. */
  steps = 0;
  /** For each finished beat, the number of events at its end. */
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

  /** Whether the story has no more stops. */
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

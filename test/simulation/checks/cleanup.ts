import { parseSegmentName, segmentObjectName } from "../../../src/log/archive.ts";
import type { Bucket } from "../world/bucket.ts";
import type { Machine } from "../world/machine.ts";
import { firstNeeded, isNeeded } from "./live-keys.ts";
import type { Oracle } from "./oracle.ts";
import { Replay } from "./replay.ts";
import { endOfTime, retains } from "./time-limits.ts";

/** Whether a cluster has done its background work: sweeps, vacuums, and the cleanup of the archive. */
export class CleanupCheck {
  readonly #oracle: Oracle;
  readonly #bucket: Bucket;
  readonly #replay: Replay;

  constructor(oracle: Oracle, bucket: Bucket) {
    this.#bucket = bucket;
    this.#oracle = oracle;
    this.#replay = new Replay(oracle.committed);
  }

  /** `machines`: also those that are no members any more. */
  holds(members: readonly Machine[], machines: readonly Machine[]): boolean {
    const { last } = this.#oracle.commits;
    const isClean = members.every(
      ({ storage: { store } }) => store.appliedIndex === last && !store.isVacuuming,
    );
    const now = Math.min(...members.map((machine) => machine.now()));
    return isClean && this.#isSwept(last, now) && this.#isArchiveClean(last, machines);
  }

  /**
   * The bucket has the segments that readers may need, and nothing else, but for objects of a leader with
   * records that can still be read: it may yet propose their entries. Without CheckQuorum, one that was
   * deposed never learns that it can't.
   */
  #isArchiveClean(last: number, machines: readonly Machine[]): boolean {
    const incarnations = [...this.#replay.names.values()].flat();
    const needed = incarnations.flatMap((incarnation) =>
      incarnation.segments.flatMap(({ segment }) =>
        isNeeded(incarnation, segment, last) ? segmentObjectName(incarnation.id, segment) : [],
      ),
    );
    const led = machines.flatMap(({ leads, status }) => (leads ? (status?.currentTerm ?? []) : []));
    const mayFollow = (name: string): boolean => {
      const named = parseSegmentName(name);
      const incarnation = incarnations.find(({ id }) => id === named?.log);
      if (named === null || incarnation === undefined || named.until <= firstNeeded(incarnation, last))
        return false;
      return led.includes(named.term);
    };
    const objects = [...this.#bucket.objects.keys()].filter(
      (name) => needed.includes(name) || !mayFollow(name),
    );
    return String(objects.sort()) === String(needed.sort());
  }

  #isSwept(last: number, now: number): boolean {
    this.#replay.advance(last);
    return this.#replay
      .living()
      .every(
        (incarnation) =>
          endOfTime(incarnation) > now && retains(incarnation, incarnation.state.earliest, now),
      );
  }
}

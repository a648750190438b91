import type { NodeId } from "../../../src/raft/types.ts";
import type { Action } from "../world/action.ts";
import { textOf } from "../world/records.ts";
import type { World } from "../world/world.ts";

/** A part of a story. Time passes until something has happened, then the story stops and says what it was. */
export interface Beat {
  readonly until: (world: World) => boolean;
  /** Done as soon as that holds, before the story stops. */
  readonly next?: readonly Action[];
  /** One to three sentences. */
  readonly text: string;
}

/** A scenario. It begins in a cluster at rest, with the record A in its log. */
export interface Story {
  /** Its part of the address. */
  readonly id: string;
  readonly title: string;
  /** The nodes: the first leads at the beginning, and if it is lost, the second campaigns first. */
  readonly order: readonly NodeId[];
  /** What is so at the beginning, and what happens first. */
  readonly intro: string;
  readonly opening: readonly Action[];
  readonly beats: readonly Beat[];
}

/** Whether a node has a record in its log, safe from a crash. */
export const holds =
  (id: NodeId, text: string) =>
  (world: World): boolean => {
    const { disk } = world.server(id);
    return disk.log.some((entry) => textOf(entry) === text && disk.isDurable(entry));
  };

export const isCommitted =
  (text: string) =>
  ({ committed }: World): boolean =>
    committed.some((entry) => textOf(entry) === text);

/** Whether the client knows that its record is in the log. */
export const isAnswered =
  (text: string) =>
  ({ client }: World): boolean =>
    client.wishes.some((wish) => wish.text === text && wish.place !== null);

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

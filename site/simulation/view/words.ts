import type { Server } from "../world/server.ts";

const roles = {
  follower: "follows",
  "pre-candidate": "asks",
  candidate: "campaigns",
  leader: "leads",
} as const;

/** What a node does, in a word or two. */
export const roleOf = ({ state }: Server): string => (state === null ? "is down" : roles[state.role.name]);

/** The vote of a node in its term. */
export function voteOf({ disk }: Server): string {
  const { votedFor } = disk.hardState;
  return votedFor === null ? "no vote yet" : `voted for ${votedFor}`;
}

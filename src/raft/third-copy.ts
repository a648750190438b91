/**
 * Lets the slower of two followers get its entries with the next heartbeat (decision 90).
 *
 * Of three voters, the leader and the faster follower commit each entry. The third copy comes too late to
 * count, but each message to it costs a request and a row. So a busy leader collects those entries.
 *
 * Only timing depends on this file, not safety. To the follower, a deferred message is a slow one. If the
 * faster follower hangs, a commit waits for the heartbeat. The other one then answers first, which ends the
 * streak.
 */
import { isMajorityWith } from "./follower-commit.ts";
import type { AppendEntriesAccepted } from "./messages.ts";
import type { Progress } from "./progress.ts";
import type { Leader, State } from "./state.ts";
import type { Entry, NodeId } from "./types.ts";

/** After a streak of this length, the shard counts as busy, and its peer as the faster one. */
export const BUSY_STREAK = 8;

/** This much is sent right away. More would save little, and make the follower look as if it were behind. */
export const DEFERRED_MAX = { entries: 32, bytes: 65_536 };

/** Extends the streak or begins a new one, if no other peer has these entries. Call it before they count. */
export function noteFirstCopy(
  state: State,
  leader: Leader,
  { from, matchIndex }: AppendEntriesAccepted,
  now: number,
): void {
  for (const progress of leader.peers.values()) if (progress.matchIndex >= matchIndex) return;
  const streak = currentStreak(state, leader, now);
  leader.streak = { peer: from, length: streak?.peer === from ? streak.length + 1 : 1, at: now };
}

const currentStreak = ({ options }: State, { streak }: Leader, now: number): Leader["streak"] =>
  streak !== null && now - streak.at < options.heartbeatMs ? streak : null;

/** The follower whose entries may wait, unless a caller or a reader waits there. Null if there is none. */
export function slowerFollower(state: State, leader: Leader, now: number): NodeId | null {
  const { peers, transfer } = leader;
  const streak = currentStreak(state, leader, now);
  if (streak === null || streak.length < BUSY_STREAK || transfer !== null) return null;
  const slower = state.configuration.voters.find((id) => id !== state.id && id !== streak.peer);
  if (slower === undefined || peers.size !== 2 || !isMajorityWith(state, streak.peer)) return null;
  return Array.from(peers.values()).every(isHealthy) ? slower : null;
}

const isHealthy = ({ mode, backlog, isSilent }: Progress): boolean =>
  mode === "replicate" && backlog === null && !isSilent;

/** Whether a later message has room for more than these entries. */
export function hasRoomToWait({ lastIndex }: State, entries: readonly Entry[], bytes: number): boolean {
  const isSmall = entries.length < DEFERRED_MAX.entries && bytes < DEFERRED_MAX.bytes;
  return isSmall && entries.at(-1)?.index === lastIndex;
}

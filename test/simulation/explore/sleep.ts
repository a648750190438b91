/** The rules of sleep (decisions 5 and 73), as far as one step of one node shows them. */

import type { Message } from "../../../src/raft/messages.ts";
import type { Applied, Input, NodeState } from "./node-state.ts";
import { demand } from "./violation.ts";

/** Throws `Violation`. */
export function checkSleep(before: NodeState, input: Input, { node: after, out }: Applied): void {
  if (input.kind === "deliver") checkWake(before, input.message, after);
  const { id, sleepState, role } = after.core;
  const sleepsOn = before.core.sleepState !== null && sleepState !== null && !before.isWriting;
  for (const message of out.messages) {
    if (sleepsOn)
      demand(isOldNews(after, message), () => `node ${id} sends a new ${message.type} in its sleep`);
    if (message.type === "AppendEntries" && message.sleep)
      demand(message.prevIndex === message.commitIndex, () => `node ${id} asks for sleep beside its commit`);
  }
  if (sleepState === null || role.name !== "leader") return;
  for (const [peer, { matchIndex, asleepRound }] of role.peers) {
    const hasConfirmed = matchIndex === sleepState.index && asleepRound >= sleepState.round;
    const isAbsent = sleepState.absent?.includes(peer) === true;
    demand(hasConfirmed !== isAbsent, () => `node ${id} sleeps with a wrong view of node ${peer}`);
  }
}

/** A crash must not make a sleeper forget anything that it has said. */
function isOldNews({ core: { sleepState } }: NodeState, message: Message): boolean {
  if (message.type === "AppendEntries")
    return message.entries.length === 0 && message.round === sleepState?.round;
  return !("granted" in message && message.granted);
}

function checkWake({ core }: NodeState, message: Message, after: NodeState): void {
  if (core.sleepState === null || message.type !== "PreVote" || message.term < core.currentTerm) return;
  const hasHigherTerm = message.term - 1 > core.currentTerm;
  const aheadBy = message.lastTerm - core.lastTerm || message.lastIndex - core.lastIndex;
  const wakes = after.core.sleepState === null;
  demand(
    wakes === (hasHigherTerm || aheadBy >= 0),
    () => `node ${core.id} ${wakes ? "wakes for" : "sleeps through"} the pre-vote of node ${message.from}`,
  );
}

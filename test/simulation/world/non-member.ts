import type { Status } from "../../../src/protocol/transport/status.ts";
import { NEWEST_FORMAT } from "../../../src/raft/format.ts";
import type { Message } from "../../../src/raft/messages.ts";
import { type NodeId, toIndex } from "../../../src/raft/types.ts";
import { require } from "../checks/finding.ts";
import type { Machine } from "./machine.ts";
import type { Random } from "./random.ts";

/** Greater than the number of any member. */
const nonMember: NodeId = 15;

/** A node that never was a member sends a message to a member: nothing changes, and it gets no answer. */
export function interfere(machine: Machine, random: Random): void {
  const status = machine.status;
  if (!machine.isUp || status === null) return;
  const before = essence(machine, status);
  const { sleepState } = machine.disk.written;
  const message = drawMessage(random, status);
  const said = (): string => `a non-member's ${message.type} of term ${message.term} to node ${machine.id}`;
  machine.receive([message], (answers) =>
    require(answers.length === 0, "deafness to non-members", () => `${said()} was answered`),
  );
  // Any step may compact, and meet a disk fault.
  if (machine.status === null) return;
  const after = essence(machine, machine.status);
  const sleepsOn = sleepState === null || machine.disk.written.sleepState === sleepState;
  require(sleepsOn, "deafness to non-members", () => `${said()} woke it`);
  require(after === before, "deafness to non-members", () => `${said()} changed ${before} to ${after}`);
}

function essence({ disk }: Machine, status: Status): string {
  const { role, currentTerm, leader, commitIndex, lastIndex, lastTerm, configurationIndex, phase } = status;
  const { hardState, sleepState } = disk.written;
  // Once it is time, a leader sweeps its logs and falls asleep in the next step, whatever that is.
  const leads = role === "leader";
  const log = { commitIndex, ...(leads ? {} : { lastIndex, lastTerm }), configurationIndex };
  const sleeps = leads ? null : sleepState;
  return JSON.stringify({ phase, role, currentTerm, leader, ...log, hardState, sleepState: sleeps });
}

/** It has no configuration to show. All else is what would persuade a node most. */
function drawMessage(random: Random, { identity, currentTerm, commitIndex, lastIndex }: Status): Message {
  const envelope = { from: nonMember, to: identity.id, term: currentTerm + random.pick([0, 1, 7]) };
  const question = { ...envelope, configurationIndex: toIndex(0) };
  const last = { lastIndex: toIndex(lastIndex + 9), lastTerm: envelope.term };
  const prev = { prevIndex: toIndex(commitIndex), prevTerm: 0, commitIndex: toIndex(lastIndex) };
  const round = random.below(100);
  const storage = { storageBytes: 0, format: NEWEST_FORMAT };
  const said = { round, matchIndex: toIndex(lastIndex), asleep: true, hasReaders: true, ...storage };
  return random.pick<Message>([
    { ...question, type: "PreVote", ...last },
    { ...question, type: "RequestVote", ...last, isTransfer: random.chance(0.5) },
    { ...question, type: "AppendEntries", ...prev, entries: [], round, sleep: random.chance(0.5) },
    { ...envelope, type: "PreVoteResponse", granted: true },
    { ...envelope, type: "RequestVoteResponse", granted: true },
    { ...envelope, type: "AppendEntriesAccepted", ...said },
    { ...envelope, type: "TimeoutNow", lastIndex: toIndex(lastIndex) },
    { ...envelope, type: "Removed", term: 0 },
  ]);
}

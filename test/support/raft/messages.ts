import { NEWEST_FORMAT } from "../../../src/raft/format.ts";
import {
  type AppendEntries,
  type AppendEntriesAccepted,
  type AppendEntriesRejected,
  type InstallSnapshot,
  type Message,
  type PreVote,
  type PreVoteResponse,
  type RequestVote,
  type RequestVoteResponse,
  snapshotChecksum,
} from "../../../src/raft/messages.ts";
import { SCAN_START } from "../../../src/raft/snapshot.ts";
import { type Entry, type NodeId, type Term, toIndex } from "../../../src/raft/types.ts";
import { scan } from "./map.ts";

type Envelope = Pick<Message, "from" | "to" | "term">;

/** The end of a candidate's log, and the index of its configuration. 0 is the empty log. */
interface LogEnd {
  readonly configurationIndex?: number;
  readonly lastIndex?: number;
  readonly lastTerm?: Term;
}

const envelope = (from: NodeId, to: NodeId, term: Term): Envelope => ({ from, to, term });

/** The sender, the receiver and the term. */
export const between = (from: NodeId, to: NodeId) => ({
  in: (term: Term) => craft(envelope(from, to, term)),
});

/** Messages written by hand, for cases that an ordinary run does not produce. */
function craft(head: Envelope) {
  return {
    preVote: ({ lastIndex = 0, lastTerm = 0, configurationIndex = 0 }: LogEnd): PreVote => ({
      type: "PreVote",
      configurationIndex: toIndex(configurationIndex),
      ...head,
      lastIndex: toIndex(lastIndex),
      lastTerm,
    }),
    preVoteResponse: (granted: boolean): PreVoteResponse => ({ type: "PreVoteResponse", ...head, granted }),
    requestVote: ({ lastIndex = 0, lastTerm = 0, configurationIndex = 0 }: LogEnd): RequestVote => ({
      type: "RequestVote",
      configurationIndex: toIndex(configurationIndex),
      isTransfer: false,
      ...head,
      lastIndex: toIndex(lastIndex),
      lastTerm,
    }),
    requestVoteResponse: (granted: boolean): RequestVoteResponse => ({
      type: "RequestVoteResponse",
      ...head,
      granted,
    }),
    append: (fields: AppendFields): AppendEntries => ({
      type: "AppendEntries",
      ...head,
      configurationIndex: toIndex(fields.configurationIndex ?? 0),
      prevIndex: toIndex(fields.prevIndex ?? 0),
      prevTerm: fields.prevTerm ?? 0,
      entries: fields.entries ?? [],
      commitIndex: toIndex(fields.commitIndex ?? 0),
      round: fields.round ?? 0,
      sleep: fields.sleep ?? false,
    }),
    accepted: (
      matchIndex: number,
      round = 0,
      asleep = false,
      format = NEWEST_FORMAT,
    ): AppendEntriesAccepted => ({
      type: "AppendEntriesAccepted",
      ...head,
      round,
      matchIndex: toIndex(matchIndex),
      asleep,
      hasReaders: false,
      storageBytes: 0,
      format,
    }),
    rejected: (
      prevIndex: number,
      hintIndex: number,
      hintTerm: Term,
      round = 0,
      commitIndex = 0,
    ): AppendEntriesRejected => ({
      type: "AppendEntriesRejected",
      ...head,
      round,
      prevIndex: toIndex(prevIndex),
      hintIndex: toIndex(hintIndex),
      hintTerm,
      commitIndex: toIndex(commitIndex),
    }),
    /** A chunk of the snapshot whose base is the last of these entries. */
    chunk: (entries: readonly Entry[], start = SCAN_START): InstallSnapshot => {
      const configuration = entries.findLast(({ kind }) => kind === "configuration") ?? null;
      const base = { index: toIndex(entries.length), term: entries.at(-1)?.term ?? 0, configuration };
      const chunk = scan(entries, start);
      const checksum = snapshotChecksum(base, chunk);
      return { type: "InstallSnapshot", ...head, configurationIndex: toIndex(0), base, chunk, checksum };
    },
  };
}

interface AppendFields {
  readonly configurationIndex?: number;
  readonly prevIndex?: number;
  readonly prevTerm?: Term;
  readonly entries?: readonly Entry[];
  readonly commitIndex?: number;
  readonly round?: number;
  readonly sleep?: boolean;
}

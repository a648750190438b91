import { firstFormat } from "../raft/format.ts";
import type { Identity } from "../raft/identity.ts";
import type { HandOver, PeerStatus, Status } from "./status.ts";

/** The members that the previous version's status has. */
type SentStatus = Partial<Omit<Status, "handedOver">> &
  Pick<
    Status,
    "phase" | "role" | "currentTerm" | "leader" | "commitIndex" | "lastIndex" | "corruptEntries"
  > & {
    readonly identity: Identity;
    readonly peers: readonly SentPeer[];
    readonly handedOver?: SentHandOver | null;
  };

type SentHandOver = Partial<HandOver> & Pick<HandOver, "to" | "at">;

type SentPeer = Partial<PeerStatus> & Pick<PeerStatus, "id" | "region" | "matchIndex" | "lag" | "silentMs">;

/** Defaults for the members that an older version does not have. */
const unsaid = {
  lastTerm: 0,
  snapshotIndex: 0,
  load: { requests: 0, readers: 0, queuedBytes: 0, uncommittedBytes: 0 },
  followsWriters: false,
  asleep: false,
  format: firstFormat,
  counters: { alarms: 0, calls: 0, rows: 0 },
} as const;

const unsaidOfPeer = { part: "voter", caughtUp: true, mode: null, appendShare: 0 } as const;

/** The status of a node, complete even if the node has the previous version. */
export function decodeStatus(bytes: Uint8Array): Status | null {
  const sent: SentStatus | null = JSON.parse(new TextDecoder().decode(bytes));
  if (sent === null) return null;
  const { identity } = sent;
  return {
    ...unsaid,
    ...sent,
    identity,
    configuration: sent.configuration ?? identity.configuration,
    configurationIndex: sent.configurationIndex ?? identity.configurationIndex,
    handedOver: sent.handedOver ? { ...sent.handedOver, cause: sent.handedOver.cause ?? "writers" } : null,
    peers: sent.peers.map((peer) => ({ ...unsaidOfPeer, ...peer })),
  };
}

import type { LogId, Seq } from "../../core/log/types.ts";
import { type Index, toIndex } from "../../core/raft/types.ts";
import type { Grant } from "../auth/grant.ts";
import type { FoundPage } from "../transport/answers.ts";
import type { RequestHeader } from "../transport/requests.ts";

/** The version of the messages, as `Sec-WebSocket-Protocol` (RFC 6455 §1.9). */
export const SESSION_PROTOCOL = "timberline.v1";

/**
 * The limits of a session and of its messages. `session.ts`, `input.ts` and `live-readers.ts` enforce them.
 * What a client leaves unread is limited for each tenant, not for each socket: see `unread.ts`.
 */
export const sessionLimits = {
  /**
   * The most unanswered requests. They go to the leader together, so many small ones cost little more than a
   * few.
   */
  requests: 256,
  /** Characters of their messages together. */
  characters: 8_388_608,
  /** Characters of one append. */
  messageCharacters: 2_097_152,
  /** Characters of any other message. */
  shortCharacters: 4_096,
  readers: 32,
  /** Credit of all live readers together, bytes. */
  credit: 2_097_152,
} as const;

/** The credit that a live reader begins with by default, bytes. */
export const READER_CREDIT = 65_536;

/** The close codes of RFC 6455 §7.4.1. The codes from 4000 on are our own. */
export const closeCodes = {
  /** The log is closed, and all of it was sent. */
  closed: 1000,
  unsupported: 1003,
  malformed: 1007,
  /** The token expired, or the client exceeded a limit. */
  policy: 1008,
  tooBig: 1009,
  unreadable: 1011,
  /** The node was removed from its shard, or a split has moved the only live reader's log. */
  moved: 1012,
  /** The tenant sends far more than its quota of the node's time allows, or leaves too much unread. */
  overloaded: 1013,
  dropped: 4000,
  trimmed: 4001,
  deleted: 4002,
} as const;

/**
 * The purpose of a socket. `session`: appends and live readers. `follow`: one live reader of a client.
 * `events`: one live reader that the Worker turns into server-sent events. `watch`: one live reader that only
 * tells the Worker of a change.
 */
export type SocketKind = "session" | "follow" | "events" | "watch";

/**
 * What never changes about a socket. Its requests carry the tenant, limits and trace of the request that
 * opened it.
 */
export interface SocketContext extends Omit<RequestHeader, "slot"> {
  readonly kind: SocketKind;
  /** The name of the cluster, as problems have it. */
  readonly cluster: string;
  /**
   * Only for a session that an alias has led to its shard: the name that the client chose, and the alias's
   * slot.
   */
  readonly alias?: { readonly log: string; readonly slot: number };
  /** The path that leads to the API, for the types of problems. */
  readonly prefix?: string;
  /** The client's permissions. */
  readonly grant: Grant;
}

/** What the Worker tells the node about a socket, after it has checked the token. */
export interface SocketOpening extends SocketContext {
  /** The sub-protocol to agree on; null if the client named none. */
  readonly protocol: string | null;
  /** Where the one live reader begins; null in a session. */
  readonly position: ReaderPosition | null;
}

export interface SavedReader extends ReaderPosition {
  /** The client's number for the reader. */
  readonly id: number;
}

/** All that a session needs after the object has lost its memory. Stored with the socket. */
export interface SessionState extends SocketContext {
  readonly readers: readonly SavedReader[];
}

/** The reader's number, if a socket has only one live reader. */
export const ONLY_READER = 0;

/**
 * The tenant that a socket's unread bytes count for. None for a watch: the Worker reads its one word at once.
 */
export const readerOf = ({ kind, tenant = "" }: SocketContext): string => (kind === "watch" ? "" : tenant);

export const encodeOpening = (opening: SocketOpening): string => JSON.stringify(opening);

/** Decodes what `encodeOpening` gave. The text always comes from the Worker. */
export const decodeOpening = (text: string): SocketOpening => JSON.parse(text) as SocketOpening;

/** How far a live reader of a log has come. Plain data, because it outlives the object's memory. */
export interface ReaderPosition {
  readonly name: string;
  /** The incarnation of the log that is followed; `MISSING_LOG` until it exists. */
  readonly log: LogId;
  /** The next record that is wanted. */
  readonly next: Seq;
  /**
   * Bytes that may still be sent, as `LiveReader.send` counts them; below 0 if the last page exceeded the
   * credit.
   */
  readonly credit: number;
  /** A node can serve the live reader only once it knows that this index is committed. */
  readonly minIndex: Index;
  /** The next page begins with the log's snapshot, as it is then. */
  readonly awaitsSnapshot?: true;
  /**
   * The log's tail when the live reader began. Absent once everything before it was sent: it has caught up.
   */
  readonly catchUpTo?: Seq;
  /** When a record began to wait for credit, ms since the epoch; null: no record waits. */
  readonly stalledAt: number | null;
}

/** Why a live reader ends. */
export type ReaderEnd =
  /** All records of a closed log were sent. */
  | { readonly kind: "closed" }
  | { readonly kind: "deleted" }
  /** A split has moved the log to another shard. */
  | { readonly kind: "moved" }
  /** Records that were not sent yet are trimmed. The log begins at `earliest`. */
  | { readonly kind: "trimmed"; readonly earliest: Seq }
  /** The reader had no credit for too long, or the log that it has waited for has a time to live. */
  | { readonly kind: "dropped" }
  /** This node can't read the next records. Another node may. */
  | { readonly kind: "unreadable" };

/** The position of a live reader that begins where a page begins. */
export function positionAt(name: string, { page, index }: FoundPage, credit: number): ReaderPosition {
  const { log, from: next, tail, snapshot } = page;
  const position = { name, log, next, credit, minIndex: toIndex(index), stalledAt: null };
  if (snapshot !== undefined) return { ...position, catchUpTo: tail, awaitsSnapshot: true };
  return next < tail ? { ...position, catchUpTo: tail } : position;
}

import type { ProducerTuple, Seq } from "../../../src/log/types.ts";
import type { Message } from "../../../src/raft/messages.ts";
import type { NodeId } from "../../../src/raft/types.ts";

/** Where the client is in the network. Nodes count from 1. */
export const CLIENT = 0;

/** The client asks a node to append a record. */
export interface AppendRequest {
  readonly type: "Append";
  /** Counts the client's requests; the answer repeats it. */
  readonly attempt: number;
  readonly text: string;
  readonly producer: ProducerTuple;
}

/** What a node tells the client. */
export type Reply =
  /** `duplicate`: an earlier request had appended it already. */
  | { readonly kind: "appended"; readonly seq: Seq; readonly duplicate: boolean }
  /** `leader` is the node that leads as far as this one knows. */
  | { readonly kind: "not-leader"; readonly leader: NodeId | null }
  /** Another entry has taken its place, so it will never be in the log by this request. */
  | { readonly kind: "superseded" };

export interface AppendReply {
  readonly type: "Reply";
  readonly attempt: number;
  readonly reply: Reply;
}

/** Anything on its way over the network. */
export type Mail = Message | AppendRequest | AppendReply;

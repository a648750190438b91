import type { Message } from "../../raft/messages.ts";
import type { Ready } from "../../raft/ready.ts";
import type { NodeId } from "../../raft/types.ts";
import type { Peers } from "./peers.ts";

/** The messages that are returned in the response to a peer's RPC. */
export interface MessageReply {
  readonly to: NodeId | null;
  readonly messages: Message[];
  readonly give: (messages: readonly Message[]) => void;
}

type AfterPersist = Ready["afterPersist"];

const requestTypes: ReadonlySet<Message["type"]> = new Set([
  "PreVote",
  "RequestVote",
  "AppendEntries",
  "InstallSnapshot",
  "TimeoutNow",
]);

/** Collects the output of one cycle, so that each peer gets a single RPC after all inputs have run. */
export class CycleOutput {
  readonly #byPeer = new Map<NodeId, Message[]>();
  readonly #replies: MessageReply[] = [];
  readonly reads: AfterPersist["reads"][number][] = [];

  /** Whether the cycle has produced no message and confirmed no read. */
  get isEmpty(): boolean {
    const isSilent = this.#replies.every(({ messages }) => messages.length === 0);
    return isSilent && this.#byPeer.size === 0 && this.reads.length === 0;
  }

  addReply(reply: MessageReply): void {
    this.#replies.push(reply);
  }

  /**
   * Queues Raft's output. Answers to the calling peer go into `reply`, and all other messages need a new
   * RPC.
   */
  add({ messages, reads }: AfterPersist, reply: MessageReply | null): void {
    this.reads.push(...reads);
    for (const message of messages) {
      if (reply !== null && message.to === reply.to && isAnswer(message)) reply.messages.push(message);
      else this.#queueFor(message.to).push(message);
    }
  }

  send(peers: Peers): void {
    for (const [to, messages] of this.#byPeer) peers.send(to, messages);
  }

  reply(): void {
    for (const { give, messages } of this.#replies) give(messages);
  }

  #queueFor(peer: NodeId): Message[] {
    const queue = this.#byPeer.get(peer) ?? [];
    this.#byPeer.set(peer, queue);
    return queue;
  }
}

/**
 * Only answers may travel in a response. If a RequestVote did, the peer would have no RPC on which to return
 * its vote.
 */
function isAnswer({ type }: Message): boolean {
  return !requestTypes.has(type);
}

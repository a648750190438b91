import type { Message } from "../core/raft/messages.ts";
import type { Ready } from "../core/raft/ready.ts";
import type { NodeId } from "../core/raft/types.ts";
import type { NodeDeps } from "./host.ts";

/** The answers that go back with one peer's call. */
export interface MessageReply {
  readonly to: NodeId | null;
  readonly messages: Message[];
  readonly give: (messages: readonly Message[]) => void;
}

type AfterPersist = Ready["afterPersist"];

const questions: ReadonlySet<Message["type"]> = new Set([
  "PreVote",
  "RequestVote",
  "AppendEntries",
  "InstallSnapshot",
  "TimeoutNow",
]);

/** The output of one cycle, kept until all of its inputs have run. */
export class CycleOutput {
  readonly #byPeer = new Map<NodeId, Message[]>();
  readonly #replies: MessageReply[] = [];
  readonly reads: AfterPersist["reads"][number][] = [];

  /** Whether nobody learns anything from this cycle. */
  get isEmpty(): boolean {
    const isSilent = this.#replies.every(({ messages }) => messages.length === 0);
    return isSilent && this.#byPeer.size === 0 && this.reads.length === 0;
  }

  addReply(reply: MessageReply): void {
    this.#replies.push(reply);
  }

  /**
   * Adds output. An answer to the calling peer goes back with its call. All other messages are sent
   * separately.
   */
  add({ messages, reads }: AfterPersist, reply: MessageReply | null): void {
    this.reads.push(...reads);
    for (const message of messages) {
      if (reply !== null && message.to === reply.to && isAnswer(message)) reply.messages.push(message);
      else this.#queueFor(message.to).push(message);
    }
  }

  send({ host, counters }: Pick<NodeDeps, "host" | "counters">): void {
    for (const [to, messages] of this.#byPeer) {
      counters.sent(messages);
      host.send(to, messages);
    }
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

/** Only answers may go back with a call: the peer would not process other messages in a reply. */
function isAnswer({ type }: Message): boolean {
  return !questions.has(type);
}

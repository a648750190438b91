import type { Message } from "../core/raft/messages.ts";
import type { RaftTrace } from "../core/raft/trace.ts";
import type { NodeId } from "../core/raft/types.ts";
import type { Alarm } from "../protocol/platform/alarm.ts";
import {
  archivePrefix,
  askBootstrapRecord,
  askNode,
  linkTo,
  type NodeLink,
  sendMessages,
} from "../protocol/transport/calls.ts";
import type { NodeCall } from "../protocol/transport/request-codec.ts";
import type { Answer, NodeAddress, Request } from "../protocol/transport/requests.ts";
import { Clock, Deadlines } from "../protocol/transport/time.ts";
import { TransportError } from "../protocol/transport/transport-error.ts";
import { Bucket } from "./archive/bucket.ts";
import type { HandlerHost, Host } from "./host.ts";
import type { ObjectCounters } from "./measures.ts";
import type { Node } from "./node.ts";
import type { Storage } from "./storage/contract.ts";
import type { Ballast } from "./storage/database.ts";

/** What the host needs from its object. */
export interface ObjectDeps extends Pick<Host, "storage" | "trace" | "handlers"> {
  readonly ballast: Ballast;
  readonly alarm: Alarm;
  readonly counters: ObjectCounters;
  readonly nodes: DurableObjectNamespace;
  /** The bucket of the archive. Null: there is none. */
  readonly bucket: R2Bucket | null;
  /** Resolves once all writes so far are durable. */
  sync(): Promise<void>;
  /** How long a peer may take to answer messages, ms. */
  readonly messageTimeoutMs: number;
  node(): Node;
  /** Runs an input from outside. If it throws, the object is dropped. */
  guard(run: () => void): void;
}

/** How long the timer of the deadlines may keep an object without work in memory, ms. */
const LINGER_MS = 100;

/**
 * The world around a node in a Durable Object, whose output gate holds back what must not leave too early.
 */
export class ObjectHost implements Host {
  readonly storage: Storage;
  readonly ballast: Ballast;
  readonly archive: Bucket | null;
  readonly trace: RaftTrace | null;
  readonly handlers: HandlerHost;
  readonly #deps: ObjectDeps;
  readonly #deadlines: Deadlines;
  readonly #links = new Map<NodeId, NodeLink>();

  constructor(deps: ObjectDeps) {
    const clock = new Clock(() => this.now());
    this.#deadlines = new Deadlines(() => clock.now(), LINGER_MS);
    this.storage = deps.storage;
    this.ballast = deps.ballast;
    this.archive = deps.bucket && this.#openBucket(deps.bucket, deps);
    this.handlers = deps.handlers;
    this.trace = deps.trace;
    this.#deps = deps;
  }

  #openBucket(bucket: R2Bucket, { nodes, guard, counters }: ObjectDeps): Bucket {
    const prefix = (): string => archivePrefix(nodes, this.#shard());
    const { after } = this.#deadlines;
    return new Bucket({ bucket, prefix, after, guard, until: (work) => counters.until(work) });
  }

  now(): number {
    return Date.now();
  }

  random(): number {
    return Math.random();
  }

  send(to: NodeId, messages: readonly Message[]): void {
    const { messageTimeoutMs, guard, node, counters } = this.#deps;
    const isKept = this.#links.has(to);
    const sentAt = this.now();
    counters.until(sendMessages(this.#keptLink(to), messages, messageTimeoutMs)).then(
      (answers) => {
        counters.answered(to, this.now() - sentAt);
        guard(() => node().receive(answers, () => {}));
      },
      (error: unknown) => {
        this.#links.delete(to);
        // The peer may be healthy, and it does no harm if messages come twice.
        if (isKept && error instanceof TransportError && error.linkBroke) {
          this.send(to, messages);
          return;
        }
        counters.lost(to);
        guard(() => node().unreachable(to));
      },
    );
  }

  forward(to: NodeId, request: Request, timeoutMs: number, answer: (answer: Answer | null) => void): void {
    this.#ask(this.#linkTo(to), request, { timeoutMs, forwarded: true }, answer);
  }

  ask(to: NodeAddress, request: Request, timeoutMs: number, answer: (answer: Answer | null) => void): void {
    const link = linkTo(this.#deps.nodes, to, { after: this.#deadlines.after });
    this.#ask(link, request, { timeoutMs, forwarded: false }, answer);
  }

  #ask(
    link: NodeLink,
    request: Request,
    terms: Pick<NodeCall, "timeoutMs" | "forwarded">,
    answer: (answer: Answer | null) => void,
  ): void {
    const { guard, counters } = this.#deps;
    counters.until(askNode(link, request, { ...terms, knownIndex: null })).then(
      (reply) => guard(() => answer(reply.answer)),
      () => guard(() => answer(null)),
    );
  }

  updateBootstrapRecord(lastId: NodeId): void {
    const { nodes, counters, node } = this.#deps;
    const record = { shards: node().identity?.shards ?? 1, lastId };
    // Only the bootstrap record of a shard that was split off may be new. It then starts near this node.
    counters
      .until(askBootstrapRecord(nodes, { shard: this.#shard(), id: 0, region: "" }, record))
      .catch(() => {});
  }

  sync(done: () => void): void {
    const { sync, guard } = this.#deps;
    sync().then(
      () => guard(done),
      (error: unknown) =>
        guard(() => {
          throw error;
        }),
    );
  }

  wakeAt(at: number): void {
    this.#deps.alarm.ensure(at, this.now());
  }

  after(ms: number, run: () => void): () => void {
    return this.#deadlines.after(ms, () => this.#deps.guard(run));
  }

  /**
   * The link for messages, which is kept until a message is lost. Peers call each other in turn, so each new
   * link would make the chain of calls deeper, and Cloudflare refuses the 16th call in a chain. A kept link
   * keeps its depth, but fails if the peer's object was reset meanwhile. Messages can then be sent again. But
   * a request that failed this way would have an unknown outcome, so each request gets a new link.
   */
  #keptLink(to: NodeId): NodeLink {
    const link = this.#links.get(to) ?? { ...this.#linkTo(to), spares: [] };
    this.#links.set(to, link);
    return link;
  }

  #linkTo(id: NodeId): NodeLink {
    const { nodes, node } = this.#deps;
    const region = node().configuration?.regions[id] ?? "";
    return linkTo(nodes, { shard: this.#shard(), id, region }, { after: this.#deadlines.after });
  }

  #shard(): string {
    const { identity } = this.#deps.node();
    if (identity === null) throw new Error("a node of no shard has no peers");
    return identity.shard;
  }
}

import type { Declaration, Invocation, InvocationResult } from "../core/handlers/invocation.ts";
import type { Outcome } from "../core/log/outcome.ts";
import type { AppendCommand } from "../core/log/types.ts";
import type { Identity } from "../core/raft/configuration.ts";
import type { Message } from "../core/raft/messages.ts";
import type { Raft } from "../core/raft/raft.ts";
import type { RaftTrace } from "../core/raft/trace.ts";
import type { NodeId } from "../core/raft/types.ts";
import type { NodeOptions } from "../protocol/platform/node-options.ts";
import type { Answer, NodeAddress, Request } from "../protocol/transport/requests.ts";
import type { NodeCounters } from "./measures.ts";
import type { NewEntry, ProposeResult } from "./propose.ts";
import type { Splits } from "./splits/splits.ts";
import type { Storage } from "./storage/contract.ts";
import type { Ballast } from "./storage/database.ts";

/**
 * What a node needs from the world. A Durable Object provides it, and so does the simulator. Every method
 * returns at once. The host holds back all that leaves the node (`send`, `forward`, answers) until all
 * earlier writes are durable: the platform's output gate.
 */
export interface Host {
  readonly storage: Storage;
  /**
   * Space to drop when the platform's storage is full. Null: the storage always reaches its configured size.
   */
  readonly ballast: Ballast | null;
  /** Null: there is no archive. */
  readonly archive: ObjectStore | null;
  readonly handlers: HandlerHost;
  /** The wall clock, ms since the epoch. May jump. */
  now(): number;
  /** Uniform in [0, 1). */
  random(): number;
  /** Sends messages to a peer. Its answers arrive by `Node.receive`, a failure by `Node.unreachable`. */
  send(to: NodeId, messages: readonly Message[]): void;
  /**
   * Asks a peer. `answer` is called at most once, with `null` if the peer can't be reached or does not answer
   * in time.
   */
  forward(to: NodeId, request: Request, timeoutMs: number, answer: (answer: Answer | null) => void): void;
  /** As `forward`, for a node that is no peer. That node may forward the request to its leader. */
  ask(to: NodeAddress, request: Request, timeoutMs: number, answer: (answer: Answer | null) => void): void;
  /**
   * Adds a new node to the bootstrap record of this node's shard (decision 3). Nothing waits for that, and it
   * may get lost.
   */
  updateBootstrapRecord(id: NodeId): void;
  /** Calls `done` once all that has been written so far is durable. */
  sync(done: () => void): void;
  /** Makes sure that `Node.alarm` is called at `at` (wall clock, ms) or earlier. May cost a write. */
  wakeAt(at: number): void;
  /** Receives the events of consensus; null: the trace is off. */
  readonly trace: RaftTrace | null;
  /** Calls `run` after `ms`, unless cancelled. For time limits of requests. Lost with the object. */
  after(ms: number, run: () => void): () => void;
}

/** How long `HandlerHost.append` may take, ms. */
export const DELIVERY_MS = 10_000;

/** What a leader needs to run handlers. Each call returns at once, and calls back once, in bounded time. */
export interface HandlerHost {
  /** The handlers that the Worker declares. */
  readonly declarations: readonly Declaration[];
  /** A new text that nobody can guess. */
  secret(): string;
  /** Calls this node's runner of a handler. */
  invoke(invocation: Invocation, timeoutMs: number, done: (result: InvocationResult) => void): void;
  /** Appends to a log in any shard. A text says why there is no outcome: the append may still happen. */
  append(command: AppendCommand, done: (answer: Outcome | string) => void): void;
}

/** What a node's drive loop gives to its background tasks and to its requests. */
export interface NodeDeps {
  readonly host: Host;
  readonly raft: Raft;
  /**
   * Unlike the host's storage, this one also shows the entries that the current cycle has not written yet.
   */
  readonly storage: Storage;
  readonly splits: Splits;
  readonly identity: Identity;
  readonly options: NodeOptions;
  readonly counters: NodeCounters;
  /** Writes what consensus asks for, so that it can continue. Call it within a cycle. */
  readonly write: () => void;
  /** Appends an entry to the Raft log (see `propose.ts`). Must be called within a cycle. */
  readonly propose: (entry: NewEntry) => ProposeResult;
  /** Runs an input in the next cycle. */
  readonly enter: (input: () => void) => void;
  /** Milliseconds on the clock of `raft`. */
  readonly now: () => number;
}

/**
 * Where segments are kept: objects outside the cluster, which never change once they are written. Each call
 * returns at once, and calls back once, in bounded time. A call that failed may still take effect, also much
 * later.
 */
export interface ObjectStore {
  /**
   * Writes an object, unless an object with this name exists. Only `get` can tell whether the write
   * succeeded.
   */
  put(name: string, bytes: Uint8Array, done: () => void): void;
  /** A range of an object; null: it can't be read now, or there is no such object. */
  get(name: string, offset: number, length: number, done: (bytes: Uint8Array | null) => void): void;
  /** The next names after `after`, in order; none if there are no more; null: they can't be listed now. */
  list(after: string, done: (names: readonly string[] | null) => void): void;
  /** Removes objects, at most 1,000. False: some may be left. */
  remove(names: readonly string[], done: (isDone: boolean) => void): void;
}

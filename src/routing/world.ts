import type { Identity } from "../core/raft/configuration.ts";
import type { Index, NodeId } from "../core/raft/types.ts";
import type { Env } from "../protocol/platform/env.ts";
import type { GeoLocation } from "../protocol/platform/regions.ts";
import type { AnswerOf } from "../protocol/transport/answers.ts";
import type { BootstrapRecord } from "../protocol/transport/calls.ts";
import type { NodeAddress, Reply, Request, RequestHeader } from "../protocol/transport/requests.ts";
import type { Status } from "../protocol/transport/status.ts";
import type { SlowCall } from "../protocol/transport/time.ts";

/** What the Worker needs from the world around it. */
export interface World {
  nodes(env: Env): Nodes;
  /** Checks the variables and bindings, and rejects with `misconfigured`. Null: they have passed before. */
  checkSetup?(env: Env, execution: () => ExecutionContext | undefined): Promise<void> | null;
  /** The time, ms since the epoch, on the clock of this isolate. */
  now(): number;
  /** Uniform in [0, 1). */
  random(): number;
  /** Waits for `ms`, or until `signal` aborts. */
  sleep(ms: number, signal?: AbortSignal): Promise<void>;
}

/** One request of a client, on its way through the router. */
export interface Call {
  /** The node that reads and sockets try first. */
  readonly preferred?: NodeId | undefined;
  readonly env: Env;
  readonly nodes: Nodes;
  /** The deadline, on `World.now`. */
  readonly deadline: number;
  /** When the call began, on `World.now`. Null: each command begins when it is first sent. */
  readonly beganAt: number | null;
  /** The location of the client; null if not known. */
  readonly location: GeoLocation | null;
  /** What all of its requests to nodes carry. */
  readonly header?: RequestHeader;
  /** The pages that it gets count here. */
  readonly workingSet?: { add(bytes: number): void } | undefined;
  /**
   * How long a request for the status waits for the last nodes: see `shardStatus`. Absent: until the
   * deadline.
   */
  readonly graceMs?: number;
  /** Set if its command may have happened in another shard, before a split. */
  readonly mayHaveHappened?: true;
  /** See `CallLimits`. */
  readonly endsWithRequest?: boolean;
}

export interface AskOptions {
  readonly timeoutMs: number;
  /**
   * Whether the node may forward the request to the leader. Otherwise it answers itself, or names the leader.
   */
  readonly mayForward: boolean;
  /**
   * The configuration whose members the caller knows. If the node knows newer members, its reply names them.
   */
  readonly knownIndex: Index;
  readonly slow?: SlowCall | undefined;
  /** See `CallLimits`. */
  readonly endsWithRequest?: boolean | undefined;
}

/**
 * The nodes of all shards, for the router. `isolate.ts` has the real ones. Every method throws
 * `TransportError`.
 */
export interface Nodes {
  ask<R extends Request>(address: NodeAddress, request: R, options: AskOptions): Promise<Reply<AnswerOf<R>>>;
  /** The node's status. Null: it belongs to no shard. */
  status(address: NodeAddress): Promise<Status | null>;
  /** Gives a node its identity. False: it has another one already. */
  prepare(address: NodeAddress, identity: Identity): Promise<boolean>;
  /** Lets a node take part. False: it was never prepared. */
  start(address: NodeAddress): Promise<boolean>;
  /** Stores `update`, and returns the bootstrap record. Null: there is none. */
  bootstrapRecord(address: NodeAddress, update: BootstrapRecord | null): Promise<BootstrapRecord | null>;
  /**
   * Opens a WebSocket to a node. `opening` describes its purpose. The status is 101 if the node accepts it.
   */
  socket(address: NodeAddress, opening: string, timeoutMs: number, slow: SlowCall): Promise<Response>;
  /** Local clusters only: the node loses its memory, as if it had crashed. `erase`: all its storage too. */
  abort(address: NodeAddress, erase: boolean): Promise<void>;
}

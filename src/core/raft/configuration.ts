import { FIRST_FORMAT, NEWEST_FORMAT } from "./format.ts";
import { type Fault, type Index, invariant, type NodeId, toIndex } from "./types.ts";

/**
 * The members of a shard, as an entry of the log. It is in force on a node as soon as it is in that node's
 * log, committed or not (paper §6). No node is in a list twice.
 */
export interface Configuration {
  /** The nodes that elect and commit. In a joint configuration: the new voters. */
  readonly voters: readonly NodeId[];
  /** The old voters of a joint configuration: a majority of them is needed too. Otherwise empty. */
  readonly outgoing: readonly NodeId[];
  /**
   * Nodes that receive the log but do not count. They become voters together, once all have caught up (thesis
   * §4.2.1).
   */
  readonly learners: readonly NodeId[];
  /** Voters that leave when the learners become voters. */
  readonly leaving: readonly NodeId[];
  /** The region of each member: a location hint that consensus does not use. */
  readonly regions: Readonly<Record<NodeId, string>>;
  /** Greater than the number of any past or present member: numbers are never reused. */
  readonly nextId: NodeId;
  /**
   * The newest format that later entries may have. When the leader raised it, all members understood the new
   * format.
   */
  readonly format: number;
  /** The last replacement that a leader has begun by itself, for operators. Consensus does not use it. */
  readonly replacement?: Replacement;
}

/** A faulty member, and the node that is to take its place. */
export interface Replacement {
  readonly member: NodeId;
  readonly fault: Fault;
  readonly by: NodeId;
  /** When it began, ms since the epoch. */
  readonly timestamp: number;
  /** How many replacements the shard has begun, with this one. */
  readonly count: number;
}

/** The configuration that a shard begins with: nodes 1, 2 … in the given regions. */
export function initialConfiguration(regions: readonly string[]): Configuration {
  return {
    voters: regions.map((_, at) => at + 1),
    outgoing: [],
    learners: [],
    leaving: [],
    regions: Object.fromEntries(regions.map((region, at) => [at + 1, region])),
    nextId: regions.length + 1,
    format: FIRST_FORMAT,
  };
}

/** All nodes that receive the log. */
export function membersOf({ voters, outgoing, learners }: Configuration): readonly NodeId[] {
  return [...new Set([...voters, ...outgoing, ...learners])];
}

/** All nodes that elect and commit, in either half of a joint configuration. */
export function votersOf({ voters, outgoing }: Configuration): readonly NodeId[] {
  return [...new Set([...voters, ...outgoing])];
}

/** The same nodes, each with its region. */
export const votersIn = (configuration: Configuration): Origin["members"] =>
  votersOf(configuration).map((id) => ({ id, region: configuration.regions[id] ?? "" }));

/** Whether a node is a voter or a learner. */
export const isMember = (configuration: Configuration, id: NodeId): boolean =>
  isVoter(configuration, id) || configuration.learners.includes(id);

/** Whether this node's vote and its copy count, in either half of a joint configuration. */
export const isVoter = ({ voters, outgoing }: Configuration, id: NodeId): boolean =>
  voters.includes(id) || outgoing.includes(id);

/**
 * A `learner` receives the log and does not count yet. An `outgoing` voter counts until the change is
 * complete.
 */
export type Suffrage = "voter" | "learner" | "outgoing";

export function suffrageOf({ voters, outgoing }: Configuration, id: NodeId): Suffrage {
  if (voters.includes(id)) return "voter";
  return outgoing.includes(id) ? "outgoing" : "learner";
}

export const isJoint = ({ outgoing }: Configuration): boolean => outgoing.length > 0;

/**
 * Throws if the log may have entries that this version can't read. Then the node must not touch them or take
 * part.
 */
export function assertReadable({ format }: Configuration): void {
  if (format <= NEWEST_FORMAT) return;
  throw new Error(
    `the shard uses format ${format}, and this version knows none after ${NEWEST_FORMAT}: deploy a newer version again`,
  );
}

/** The data of a configuration entry. */
export function encodeConfiguration(configuration: Configuration): Uint8Array {
  return new TextEncoder().encode(JSON.stringify(configuration));
}

/** Decodes what `encodeConfiguration` gave. The entry's checksum has been verified. */
export function decodeConfiguration(data: Uint8Array): Configuration {
  const configuration: Configuration = JSON.parse(new TextDecoder().decode(data));
  invariant(Array.isArray(configuration.voters), "a configuration entry holds no configuration");
  return configuration;
}

/** The identity of a node. Written once, when it becomes a node of its shard. */
export interface Identity {
  /** The name of its shard. With only one shard, that is the name of the cluster. */
  readonly shard: string;
  /** How many shards the cluster had at its bootstrap. Absent: one. Consensus does not use it. */
  readonly shards?: number;
  /** Set for the first nodes of a shard that is split off. Consensus does not use it. */
  readonly origin?: Origin;
  readonly id: NodeId;
  /** Its region: a location hint. */
  readonly region: string;
  /** The regions of nodes 1, 2 … at the bootstrap of the shard. */
  readonly regions: readonly string[];
  /** The configuration in force until the node's log holds a newer one. */
  readonly configuration: Configuration;
  /** The index of that configuration; 0 at a bootstrap. */
  readonly configurationIndex: Index;
}

/** The plan from which a node of a new shard is initialized (decision 25). */
export interface Origin {
  /** The name of the old shard. */
  readonly shard: string;
  /** The index of the plan in that shard's log. */
  readonly index: Index;
  /** The members to pull rows from. The first is the one that this node copies. */
  readonly members: readonly { readonly id: NodeId; readonly region: string }[];
}

/** The members to ask: all that elect and commit, in either half of a joint configuration. */
export interface Members {
  readonly members: readonly { readonly id: NodeId; readonly region: string }[];
  /** The index of their configuration. The newest configuration counts. */
  readonly configurationIndex: Index;
}

/** Node `id` of a new shard whose nodes 1, 2 … live in `regions`. */
export function bootstrapIdentity(shard: string, id: NodeId, regions: readonly string[]): Identity {
  const configuration = initialConfiguration(regions);
  return {
    shard,
    id,
    region: regions[id - 1] ?? "",
    regions,
    configuration,
    configurationIndex: toIndex(0),
  };
}

/**
 * The steps of a node's bootstrap: a `prepared` node knows its identity and is silent, a `started` node takes
 * part. A node is prepared only once, so that it can't vote twice in a term after it lost its storage.
 */
export type Phase = "prepared" | "started";

/**
 * Whether two identities name the same node. A node that joins later may be prepared again with a newer
 * configuration, and is still the same node.
 */
export function isSameIdentity(a: Identity, b: Identity): boolean {
  const key = ({ shard, shards = 1, id, region, regions, configuration, origin }: Identity): string =>
    JSON.stringify([
      shard,
      shards,
      id,
      region,
      regions,
      configuration.voters.includes(id),
      origin && [origin.shard, origin.index],
    ]);
  return key(a) === key(b);
}

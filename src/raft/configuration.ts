/**
 * Who belongs to a shard (`Configuration`), and who a node is (`Identity`).
 *
 * Node ids are never reused. An id that is below `nextId` and belongs to no member must therefore belong to a
 * removed node. `membership.ts` has the rules for changing a configuration.
 */
import { FIRST_FORMAT, NEWEST_FORMAT } from "./format.ts";
import { type Fault, type Index, invariant, type NodeId, toIndex } from "./types.ts";

/**
 * The members of a shard, stored as an entry of the log. A node uses a configuration as soon as it is in its
 * log, whether or not it is committed (paper §6). None of the lists contains duplicates.
 */
export interface Configuration {
  /** The nodes that elect leaders and commit entries. During joint consensus, these are the new voters. */
  readonly voters: readonly NodeId[];
  /** The old voters during joint consensus, whose majority is needed too. Empty at other times. */
  readonly outgoing: readonly NodeId[];
  /**
   * Nodes that receive the log but don't count towards a quorum. They are promoted together, once all of them
   * have caught up (thesis §4.2.1).
   */
  readonly learners: readonly NodeId[];
  /** Voters that leave when the learners become voters. */
  readonly leaving: readonly NodeId[];
  /** The region of each member: a location hint that consensus does not use. */
  readonly regions: Readonly<Record<NodeId, string>>;
  /** The next unused node id. It is greater than the id of every past or present member. */
  readonly nextId: NodeId;
  /**
   * The newest format that later entries may have. When the leader raised it, all members understood the new
   * format.
   */
  readonly format: number;
  /** The most recent automatic replacement of a member. It is only kept to inform operators. */
  readonly replacement?: Replacement;
}

/** A faulty member, and the node that is to take its place. */
export interface Replacement {
  readonly member: NodeId;
  readonly fault: Fault;
  readonly by: NodeId;
  /** When the replacement began, in ms since the epoch. */
  readonly timestamp: number;
  /** How many replacements the shard has begun, including this one. */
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

/** The nodes of `votersOf`, each with its region. */
export const votersWithRegions = (configuration: Configuration): SplitOrigin["members"] =>
  votersOf(configuration).map((id) => ({ id, region: configuration.regions[id] ?? "" }));

/** Whether a node is a voter or a learner. */
export const isMember = (configuration: Configuration, id: NodeId): boolean =>
  isVoter(configuration, id) || configuration.learners.includes(id);

/** Whether this node's vote and its copy count, in either half of a joint configuration. */
export const isVoter = ({ voters, outgoing }: Configuration, id: NodeId): boolean =>
  voters.includes(id) || outgoing.includes(id);

/**
 * A member's voting rights. A `learner` receives the log but doesn't count towards a quorum yet. An
 * `outgoing` voter counts until the membership change is complete.
 */
export type Suffrage = "voter" | "learner" | "outgoing";

export function suffrageOf({ voters, outgoing }: Configuration, id: NodeId): Suffrage {
  if (voters.includes(id)) return "voter";
  return outgoing.includes(id) ? "outgoing" : "learner";
}

export const isJoint = ({ outgoing }: Configuration): boolean => outgoing.length > 0;

export class NewerFormatError extends Error {}

/**
 * Throws if the log may contain entries that this version can't read, for example after a rollback. The node
 * must then leave them alone and stay out of consensus.
 */
export function assertReadable({ format }: Configuration): void {
  if (format <= NEWEST_FORMAT) return;
  throw new NewerFormatError(
    `the shard uses format ${format}, but this version only supports formats up to ${NEWEST_FORMAT}: ` +
      "deploy a newer version",
  );
}

/** The data of a configuration entry. */
export function encodeConfiguration(configuration: Configuration): Uint8Array {
  return new TextEncoder().encode(JSON.stringify(configuration));
}

/** The inverse of `encodeConfiguration`. The caller must have verified the entry's checksum. */
export function decodeConfiguration(data: Uint8Array): Configuration {
  const configuration: Configuration = JSON.parse(new TextDecoder().decode(data));
  invariant(Array.isArray(configuration.voters), "a configuration entry holds no configuration");
  return configuration;
}

/** The identity of a node. It is written once, when the node joins its shard. */
export interface Identity {
  /** The name of the node's shard. The first shard has the name of the cluster. */
  readonly shard: string;
  /** How many shards the cluster was bootstrapped with, one by default. Consensus does not use it. */
  readonly shards?: number;
  /** Set for the first nodes of a shard that is split off. Consensus does not use it. */
  readonly origin?: SplitOrigin;
  readonly id: NodeId;
  /** The location hint of the node's region. */
  readonly region: string;
  /** The regions of nodes 1, 2 … at the bootstrap of the shard. */
  readonly regions: readonly string[];
  /** The configuration in force until the node's log holds a newer one. */
  readonly configuration: Configuration;
  /** The index of that configuration, or 0 for a bootstrapped node. */
  readonly configurationIndex: Index;
}

/** The planned split from which a node of a new shard is initialized (decision 25). */
export interface SplitOrigin {
  /** The name of the old shard. */
  readonly shard: string;
  /** The index of the plan in that shard's log. */
  readonly index: Index;
  /** The members to pull from, in the order in which they are asked. */
  readonly members: readonly { readonly id: NodeId; readonly region: string }[];
}

/** The nodes that requests can be sent to: the voters in either half of a joint configuration. */
export interface Members {
  readonly members: readonly { readonly id: NodeId; readonly region: string }[];
  /** The index of their configuration. Of two lists, the one with the higher index wins. */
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
 * The two phases of a node's bootstrap (decision 3). A `prepared` node knows its identity but stays silent,
 * and a `started` node takes part in consensus. A node is only prepared once. Otherwise it could vote, lose
 * its storage, be set up again, and vote a second time in the same term.
 */
export type BootstrapPhase = "prepared" | "started";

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
      // An original node is a voter in its own identity. A redirector that takes its id later is not.
      configuration.voters.includes(id),
      origin && [origin.shard, origin.index],
    ]);
  return key(a) === key(b);
}

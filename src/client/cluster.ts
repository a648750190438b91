import type { ClusterConfiguration, ClusterStatus, Region } from "./cluster-status.ts";
import type { Connection } from "./connection.ts";
import type { Signalled } from "./options.ts";

/** New nodes and members to remove. Both together replace members in one step. */
export interface MembersChange {
  /** Where the new nodes live. @default [] */
  readonly add?: readonly { readonly region: Region }[];
  /** The numbers of the members to remove. @default [] */
  readonly remove?: readonly number[];
  /**
   * Change only if this is the status's `configuration.index`. Otherwise the problem `stale-configuration`
   * has the current one. Give it if you can: without it, the client does not send the change again after a
   * lost answer.
   * @default no condition
   */
  readonly expectedIndex?: number;
}

/** The members after the first step of a change. */
export interface MembersChanged {
  /** While its state is not `stable`, the next steps follow automatically. The status shows them. */
  readonly configuration: ClusterConfiguration;
  /** The numbers of the new nodes. */
  readonly added: readonly number[];
}

/** Which member leads, in which term. */
export interface Leadership {
  /** The leader's number. */
  readonly leader: number;
  /** Counts the elections of the shard. */
  readonly term: number;
}

/** A split that has begun. */
export interface SplitPlanned {
  /** The id of the new shard. */
  readonly into: string;
}

/** What a purge has erased. After a failed attempt, it is only the rest. */
export interface Purged {
  /** The ids of the shards that had nodes. */
  readonly shards: readonly string[];
  /** How many nodes were erased. */
  readonly nodes: number;
  /** How many objects were deleted from the archive. */
  readonly segments: number;
}

/** The options of a request about the nodes of one shard. */
export interface InShard extends Signalled {
  /**
   * Only for a cluster with several shards: the shard's id, as the status lists it. @default the first shard
   */
  readonly shard?: string | undefined;
}

/**
 * The nodes and tenants of the cluster. Every method throws `TimberlineError`. A change that may have
 * happened throws `OutcomeUnknownError`.
 */
export class Cluster {
  readonly #connection: Connection;

  constructor(connection: Connection) {
    this.#connection = connection;
  }

  /**
   * The state of the cluster and of each member. It does not wake the cluster.
   * @param options `timeoutMs`: a member that takes longer to answer is `unreachable`, ms; by default 10,000.
   *   `shard`: only this shard is asked. Without it, a cluster with several shards shows its first shard, and
   *   a summary of each in `shards`.
   * @example const { leader, members } = await cluster.status();
   */
  status({
    timeoutMs,
    shard,
    signal,
  }: InShard & { readonly timeoutMs?: number } = {}): Promise<ClusterStatus> {
    return this.#connection.ask("GET", "cluster", { query: { timeout_ms: timeoutMs, shard }, signal });
  }

  /**
   * The cluster's metrics, in the text format of Prometheus. It does not wake the cluster.
   * @example console.log(await cluster.metrics());
   */
  metrics({ signal }: Signalled = {}): Promise<string> {
    return this.#connection.request({ path: "/metrics", signal }, ({ text }) => text);
  }

  /**
   * The tenants that have stored limits, and the busiest tenants of each node, sorted by prefix.
   * @example for await (const { prefix, bytes } of cluster.tenants()) console.log(prefix, bytes);
   */
  tenants({ signal }: Signalled = {}): AsyncGenerator<Tenant, void, undefined> {
    return this.#connection.list("tenants", "cluster/tenants", { query: { limit: undefined }, signal });
  }

  /**
   * What the logs with a prefix hold, and their stored limits. A tenant may ask about itself.
   * @example const { bytes, limits } = await cluster.tenant("acme/");
   */
  tenant(prefix: string, { signal }: Signalled = {}): Promise<Tenant> {
    return this.#connection.ask("GET", `cluster/tenants/${encodeURIComponent(prefix)}`, { signal });
  }

  /**
   * Replaces the stored limits of all tokens whose prefixes begin with `prefix`. `{}` removes the limits.
   * @example await cluster.limit("acme/", { bytes: 1e9, appendsPerSecond: 100 });
   */
  limit(prefix: string, limits: Partial<Limits>, { signal }: Signalled = {}): Promise<Limits> {
    const path = `cluster/tenants/${encodeURIComponent(prefix)}/limits`;
    return this.#connection.ask("PUT", path, { json: limitsJson(limits), signal, isRepeatable: true });
  }

  /**
   * Adds, removes or replaces members while the cluster serves. New members first receive the log.
   * @example await cluster.changeMembers({ add: [{ region: "oc" }], remove: [1] });
   */
  changeMembers(change: MembersChange, { shard, signal }: InShard = {}): Promise<MembersChanged> {
    const json = { add: change.add, remove: change.remove, expected_index: change.expectedIndex };
    const isRepeatable = change.expectedIndex !== undefined;
    return this.#connection.ask("POST", "cluster/members", {
      query: { shard },
      json,
      signal,
      isRepeatable,
    });
  }

  /**
   * Makes a member the leader. Nothing is lost; appends wait for a moment.
   * @example await cluster.transfer(2);
   */
  transfer(node: number, { shard, signal }: InShard = {}): Promise<Leadership> {
    return this.#connection.ask("POST", "cluster/leader", {
      query: { shard },
      json: { node },
      signal,
      isRepeatable: true,
    });
  }

  /**
   * Begins to move about half of a shard's logs to a new shard, while the cluster serves. The split goes on
   * by itself, and the status shows it as `split`. **Shards never join again.** The problem `split-refused`
   * says what is in the way.
   * @example const { into } = await cluster.split();
   */
  split({ shard = "0", signal }: InShard = {}): Promise<SplitPlanned> {
    return this.#connection.ask("POST", this.#splits(shard), { json: {}, signal });
  }

  /**
   * Cancels a split while its step is `copying`. Later it throws the problem `split-refused`.
   * @param into the id of the new shard
   * @param options `shard`: the shard that splits.
   * @example await cluster.cancelSplit("8");
   */
  async cancelSplit(into: string, { shard = "0", signal }: InShard = {}): Promise<void> {
    const path = `${this.#splits(shard)}/${encodeURIComponent(into)}`;
    await this.#connection.ask("DELETE", path, { signal, isRepeatable: true });
  }

  /**
   * Erases a cluster that the Worker served before its variable `TIMBERLINE_CLUSTER` was changed, and its
   * archive. **That can't be undone.** Backups stay. The name that is in use gets the problem
   * `cluster-in-use`. After a failure, call it again.
   * @example const { nodes, segments } = await cluster.purge("main");
   */
  purge(name: string, { signal }: Signalled = {}): Promise<Purged> {
    const call = { query: { timeout_ms: 60_000 }, json: { name }, signal, isRepeatable: true };
    return this.#connection.ask("POST", "cluster/purge", call);
  }

  #splits(shard: string): string {
    return `cluster/shards/${encodeURIComponent(shard)}/splits`;
  }
}

/** What a tenant may use. Null: no such limit. See docs/guides/tenants.md. */
export interface Limits {
  /** Each batch counts as one append. All appends of one second may come in a burst. */
  readonly appendsPerSecond: number | null;
  /**
   * Records that can still be read, snapshots, remembered producers, and 1 KiB for each log, consumer and
   * snapshot.
   */
  readonly bytes: number | null;
  /** Logs that exist. */
  readonly logs: number | null;
}

/** What the tokens with one prefix use of a cluster. */
export interface Tenant {
  /** Empty: the tokens for all logs. */
  readonly prefix: string;
  /**
   * The stored limits of exactly this prefix. The limits of a shorter prefix and the limits in a token also
   * apply.
   */
  readonly limits: Limits;
  /** Logs whose names begin with the prefix. */
  readonly logs: number;
  /** What these logs hold, as `limits.bytes` counts it. */
  readonly bytes: number;
  /** False: the tenant has more logs than were counted. */
  readonly complete: boolean;
  /**
   * The tenant's activity on all nodes. Null if it is not among the 20 busiest tenants of any node, or if the
   * token is not for all logs.
   */
  readonly activity: {
    /** The estimated processor time of its work since the nodes last started. */
    readonly workMs: number;
    /** Its requests in flight. */
    readonly requests: number;
    /** Its work that waits because the tenant has used up its quota of a node's time. */
    readonly waiting: number;
    /** Its WebSockets and event streams. */
    readonly sockets: number;
  } | null;
}

/** Limits as the API and tokens name them. */
export const limitsJson = ({ appendsPerSecond, ...others }: Partial<Limits>): object => ({
  appends_per_second: appendsPerSecond,
  ...others,
});

import { Problem } from "../http/problem.ts";
import { clusterNameFrom } from "../http/scope.ts";
import { CATALOGUE } from "../log/limits.ts";
import { decodeRecords, encodeRecords } from "../log/records.ts";
import { appendCommand, createCommand } from "../log/state.ts";
import type { Command } from "../log/types.ts";
import { toIndex } from "../raft/types.ts";
import type { Page } from "../transport/protocol.ts";
import { clusterDeleted, isGroupLost } from "./attempts.ts";
import { reachingAll } from "./bootstrap.ts";
import { type Cluster, clusterOf, inIdentity, mainCluster } from "./cluster.ts";
import type { Router } from "./router.ts";
import { statusOf } from "./survey.ts";
import type { Call } from "./world.ts";

const pageRecordsMax = 1_000;
const pageBytesMax = 1_048_576;

/** How often requests without a token may read the catalogue, ms. */
const strangersMs = 60_000;

/** How long the check of a changed jurisdiction may take, ms. */
const checkMs = 5_000;

/** How long a node may take to say what its cluster is, ms. */
const nodeMs = 2_000;

const encoder = new TextEncoder();
const decoder = new TextDecoder();

/** A cluster in the catalogue, as its last entry describes it. */
export interface Listed {
  readonly cluster: Cluster;
  /** The version, which grows with each entry. At least 1. */
  readonly version: number;
  /** When its nodes erase all that they hold, ms since the epoch; null: it is not deleted. */
  readonly eraseAt: number | null;
  /** Whether its nodes have begun to erase it. Then the deletion can't be undone. */
  readonly isErased: boolean;
  /** The highest node number of any group of its bootstrap at its last deletion, removed nodes included; 0: it was never deleted. */
  readonly nodes: number;
}

/** The state of a cluster that is not in the catalogue yet. */
export const unlisted = { version: 0, eraseAt: null, isErased: false, nodes: 0 } as const;

/**
 * The clusters: `main` from the configuration, the others from the log `_clusters` in `main`. An unknown name is refused
 * without touching its objects. So strangers create nothing, and the first use of an object, which fixes its place, always
 * has its region. The name of a deleted cluster is never used again, so that no late request reaches another cluster.
 */
export class Directory {
  readonly #router: Router;
  readonly #known = new Map<string, Listed>();
  /** How much of the catalogue was read into `#known`. */
  #next = 0;
  /** When the next request without a token may read the catalogue, ms since the epoch. */
  #openAt = 0;
  /** The variable `JURISDICTION`, as this isolate has used it so far. */
  #jurisdiction: string | undefined;

  constructor(router: Router) {
    this.#router = router;
  }

  /** The cluster with this name. Throws the problems `cluster-not-found`, `cluster-deleted` and `misconfigured`. */
  async resolve(call: Call, name: string): Promise<Cluster> {
    const { JURISDICTION: jurisdiction = "" } = call.env;
    if (jurisdiction !== (this.#jurisdiction ?? jurisdiction)) await assertMainIsThere(call);
    this.#jurisdiction = jurisdiction;
    if (name === clusterNameFrom(call.env)) return mainCluster(call.env);
    const known = this.#known.get(name);
    // A deletion may have been undone, so a deleted cluster is looked up again. If any other known cluster was deleted meanwhile,
    // its nodes say so.
    const listed =
      known?.eraseAt === null
        ? known
        : await this.find(call, name).catch((error) => this.#withoutMain(call, name, error));
    if (listed === null) throw clusterNotFound(name);
    if (listed.eraseAt !== null) throw clusterDeleted(name);
    return listed.cluster;
  }

  /**
   * Finds a cluster through its own nodes, if `error` says that the catalogue is lost for good. Otherwise the cluster's records
   * would be out of reach too. A deleted cluster is not found, because its nodes don't answer. Throws `error` if it finds nothing.
   */
  async #withoutMain({ nodes }: Call, name: string, error: unknown): Promise<Listed> {
    if (!isGroupLost(error)) throw error;
    // One after the other, because each call may create an object, and no region is known for it.
    for (const id of [1, 2, 3]) {
      const found = await statusOf(nodes, { cluster: name, id, region: "" }, nodeMs);
      if (typeof found === "string") continue;
      const listed = { ...unlisted, cluster: clusterOf(name, found.identity.regions, found.identity.groups) };
      this.#known.set(name, listed);
      return listed;
    }
    throw error;
  }

  /**
   * As `resolve`, for a request that needs no token. Each look at the catalogue wakes `main`, so such requests look at most once
   * a minute. A new cluster may not be found until then.
   */
  async resolveForAnyone(call: Call, name: string, now: number): Promise<Cluster> {
    const isKnown = name === clusterNameFrom(call.env) || this.#known.get(name)?.eraseAt === null;
    if (!isKnown && now < this.#openAt) throw clusterNotFound(name);
    if (!isKnown) this.#openAt = now + strangersMs;
    return this.resolve(call, name);
  }

  /** Throws the problem `cluster-deleted` if the catalogue says so now. */
  async confirm(call: Call, name: string): Promise<void> {
    if (name === clusterNameFrom(call.env)) return;
    const listed = await this.find(call, name);
    if (listed !== null && listed.eraseAt !== null) throw clusterDeleted(name);
  }

  /** What the catalogue says of a cluster now. Null: it never listed this name. */
  async find(call: Call, name: string): Promise<Listed | null> {
    await this.#refresh(call);
    return this.#known.get(name) ?? null;
  }

  /** All clusters except `main`, including deleted ones. */
  async listed(call: Call): Promise<readonly Listed[]> {
    await this.#refresh(call);
    return [...this.#known.values()];
  }

  /**
   * Writes the state of a cluster, unless its version differs from `asked.version` (0 for a new cluster). Returns what the
   * catalogue has afterwards.
   */
  async put(at: Call, asked: Listed): Promise<Listed> {
    const main = mainCluster(at.env);
    // This call may have to create the catalogue first.
    let call: Call = { ...at, beganAt: null };
    for (;;) {
      await this.#refresh(call);
      // Read both values together, because other requests may update them during an `await`.
      const [listed, next] = [this.#known.get(asked.cluster.name), this.#next];
      if (listed !== undefined && listed.version !== asked.version) return listed;
      await this.#do(call, main, createCommand(CATALOGUE));
      await this.#do(call, main, appendOf(asked, next));
      // If a later step fails, its problem must not say that nothing happened.
      call = { ...call, mayHaveHappened: true };
    }
  }

  /** Sends a command. If its answer is lost, the next read of the catalogue shows what happened. */
  async #do(call: Call, main: Cluster, command: Command): Promise<void> {
    try {
      await this.#router.command(call, main, command);
    } catch (error) {
      if (!(error instanceof Problem && error.kind === "outcome-unknown")) throw error;
      // Under a limit of the account the catalogue may still be readable, so the write would be retried endlessly.
      if (error.options.members?.account_limit !== undefined) throw error;
      // After a first write, each failure looks like a lost answer, even that of an overloaded leader.
      if (call.mayHaveHappened) throw error;
    }
  }

  async #refresh(call: Call): Promise<void> {
    for (let complete = false; !complete; ) {
      const page = await this.#read(call);
      if (page === null) return;
      // Of two requests that refresh at once, the later one may have read less.
      for (const listed of listedIn(page))
        if (listed.version > (this.#known.get(listed.cluster.name)?.version ?? 0))
          this.#known.set(listed.cluster.name, listed);
      this.#next = Math.max(this.#next, page.next);
      complete = page.complete;
    }
  }

  /** The next page of the catalogue; null if there is no catalogue yet. */
  async #read(call: Call): Promise<Page | null> {
    const main = mainCluster(call.env);
    const limits = { recordsMax: pageRecordsMax, bytesMax: pageBytesMax, waitMs: 0 };
    const from = { at: "seq", seq: this.#next } as const;
    const query = { kind: "page", name: CATALOGUE, from, until: null, ...limits } as const;
    const request = { kind: "query", query, consistency: "linearizable", minIndex: toIndex(0) } as const;
    const { result } = await this.#router.query(call, main, () => request);
    return result.kind === "page" ? result : null;
  }
}

/**
 * Asks the first nodes of `main`, so that a wrong jurisdiction is noticed. An isolate can outlive a change of variables. It then
 * knows other groups and clusters, and would go to their objects at once.
 */
async function assertMainIsThere({ env, nodes }: Call): Promise<void> {
  const asked = mainCluster(env).members.map((member) => nodes.status(member));
  await reachingAll(checkMs, Promise.all(asked), "JURISDICTION has changed, and can't be checked now.");
}

export const clusterNotFound = (name: string): Problem =>
  new Problem("cluster-not-found", `There is no cluster ${name}.`);

/** A record of the catalogue, as JSON. The record of a new cluster has only its name, its regions, and its groups if it has several. */
interface Entry
  extends Pick<Cluster, "name" | "regions">,
    Partial<Pick<Cluster, "groups">>,
    Partial<Pick<Listed, "eraseAt" | "isErased" | "nodes">> {}

/** The append for a change. Its expected sequence number keeps two requests from changing the catalogue at once. */
function appendOf({ cluster, version: _, ...deletion }: Listed, expectedSeq: number): Command {
  const { name, regions, groups } = cluster;
  const entry: Entry = { name, regions, ...inIdentity(groups), ...(deletion.nodes > 0 && deletion) };
  const value = encoder.encode(JSON.stringify(entry));
  const records = encodeRecords([{ format: "json", headers: [], value }]);
  return appendCommand(CATALOGUE, { count: 1, records }, { expectedSeq });
}

function listedIn(page: Page): readonly Listed[] {
  return page.batches.flatMap(({ start, records }) =>
    decodeRecords(records).map(({ value }, at) => {
      // Clients can't append to this log.
      const { name, regions, groups, ...deletion } = JSON.parse(decoder.decode(value)) as Entry;
      return { ...unlisted, ...deletion, cluster: clusterOf(name, regions, groups), version: start + at + 1 };
    }),
  );
}

import { SUBSCRIPTION_PREFIX, SUBSCRIPTIONS_LOG } from "../core/log/limits.ts";
import type { OutcomeOf } from "../core/log/outcome.ts";
import { firstSlotOf } from "../core/log/slot.ts";
import { createCommand } from "../core/log/state.ts";
import type { Command, MetadataCommand } from "../core/log/types.ts";
import type { MetadataEntry } from "../core/log/view.ts";
import { Problem } from "../protocol/http/problem.ts";
import {
  decodeSubscription,
  encodeSubscription,
  type Subscription,
} from "../protocol/subscriptions/state.ts";
import type { ResultOf } from "../protocol/transport/answers.ts";
import type { Query, RequestHeader } from "../protocol/transport/requests.ts";
import { outcomeUnknown } from "./attempts.ts";
import { type Api, ask, firstShardFor, inEach, newest, type RequestContext, requestOf } from "./context.ts";
import type { Shard } from "./shard.ts";
import type { LogQuery } from "./shards.ts";
import type { Call } from "./world.ts";

/** A replicated subscription, and the version that its next write expects. */
export interface Stored {
  readonly subscription: Subscription;
  readonly version: number;
}

/** The most metadata entries in one answer. Each may have the size of a Raft entry. */
const pageMax = 16;

/** How often a write is tried again if its answer was lost. */
const againMax = 3;

/** The subscriptions of one cluster, as replicated metadata entries in its first shard. */
export class Store {
  readonly #backend: Backend;
  /** Whether an answer of the first shard has shown the log. That answer has also named the shards that may lack it. */
  #hasLog = false;

  constructor(backend: Backend) {
    this.#backend = backend;
  }

  /**
   * Creates the log of the subscriptions in each shard that has none. The leader of a later shard reports changes only if its shard
   * has that log (`Notifier`). A shard that is split off afterwards inherits the log, so the first shard needs it too. The log is
   * never removed: a late removal could silence a shard for a new subscription. Throws the problems of `Router`.
   */
  async markShards(): Promise<void> {
    const create = (shard: number) =>
      this.#backend.command(createCommand(SUBSCRIPTIONS_LOG), undefined, shard);
    await inEach(
      () => this.#backend.shards,
      async (shard) => (shard === 0 && this.#hasLog ? null : create(shard)),
    );
    this.#hasLog = true;
  }

  async get(id: string): Promise<Stored | null> {
    const entry = await this.entry(keyOf(id));
    return entry && toStored(entry);
  }

  /** The subscriptions whose ids begin with `prefix`, by id. */
  async all(prefix = ""): Promise<readonly Stored[]> {
    const found: MetadataEntry[] = [];
    for (;;) {
      const page = await this.#page(keyOf(prefix), found.at(-1)?.key ?? null, pageMax);
      found.push(...page);
      if (page.length < pageMax) return found.map(toStored);
    }
  }

  /**
   * Stores a subscription, or removes it with null, if its version is the expected one (0: there is none). Returns its new
   * version, 0 if it is removed; null if another writer was faster. If the answer is lost, the stored value shows whether the
   * write happened. Throws the problem `outcome-unknown` if it can't tell. `header` is as for `Backend.command`.
   */
  put(
    id: string,
    subscription: Subscription | null,
    expectedVersion: number,
    header?: RequestHeader,
  ): Promise<number | null> {
    return this.putEntry(
      keyOf(id),
      subscription && encodeSubscription(subscription),
      expectedVersion,
      header,
    );
  }

  /** As `put`, for any key. No two writes may have the same value. */
  async putEntry(
    key: string,
    value: Uint8Array | null,
    expectedVersion: number,
    header?: RequestHeader,
  ): Promise<number | null> {
    const command = { kind: "metadata", name: SUBSCRIPTIONS_LOG, key, value, expectedVersion } as const;
    const outcome = await this.#write(command, header);
    return outcome === "unknown" ? this.#putAgain(command, header) : versionIn(outcome);
  }

  /**
   * A write whose answer was lost may still succeed later. So the same value is written again, and it does not matter
   * which of the two writes succeeds.
   */
  async #putAgain(command: MetadataCommand, header?: RequestHeader): Promise<number | null> {
    try {
      for (let attempt = 0; attempt < againMax; attempt += 1) {
        const there = await this.#found(command);
        if (there !== null) return there;
        const outcome = await this.#write(command, header);
        if (outcome !== "unknown") return versionIn(outcome) ?? (await this.#found(command));
      }
    } catch (error) {
      // Whatever prevents the check or the second write, the first write may still succeed.
      if (!(error instanceof Problem)) throw error;
    }
    throw outcomeUnknown();
  }

  /** Sends a write. The log is created if it is missing. */
  async #write(
    command: MetadataCommand,
    header?: RequestHeader,
  ): Promise<OutcomeOf<MetadataCommand> | "unknown"> {
    const send = () => this.#backend.command(command, header);
    try {
      const outcome = await send();
      const reason = outcome.kind === "refused" ? outcome.refusal.reason : null;
      if (reason === "log-not-found") await this.#backend.command(createCommand(SUBSCRIPTIONS_LOG));
      // `overtaken`: the log is new, or the metadata entry has just changed. The expected version decides.
      else if (reason !== "overtaken") return outcome;
      return await send();
    } catch (error) {
      if (error instanceof Problem && error.kind === "outcome-unknown") return "unknown";
      throw error;
    }
  }

  /** The result for `put` if this value was written before; null if this value is not stored. */
  async #found({ key, value }: MetadataCommand): Promise<number | null> {
    const entry = await this.entry(key);
    if (entry === null || value === null) return entry === value ? 0 : null;
    return isEqual(entry.value, value) ? entry.version : null;
  }

  async entry(key: string): Promise<MetadataEntry | null> {
    const [first] = await this.#page(key, null, 1);
    return first?.key === key ? first : null;
  }

  async #page(prefix: string, after: string | null, limit: number): Promise<readonly MetadataEntry[]> {
    const query = { kind: "metadata-list", name: SUBSCRIPTIONS_LOG, prefix, after, limit } as const;
    const result = await this.#backend.query(query);
    this.#hasLog = result.kind === "metadata-list";
    return result.kind === "metadata-list" ? result.entries : [];
  }
}

const keyOf = (id: string): string => SUBSCRIPTION_PREFIX + id;

function toStored({ value, version }: MetadataEntry): Stored {
  return { subscription: decodeSubscription(value), version };
}

/** The result of a write, as `put` returns it. */
function versionIn(outcome: OutcomeOf<MetadataCommand>): number | null {
  if (outcome.kind === "metadata-set") return outcome.version;
  if (outcome.refusal.reason === "version-mismatch") return null;
  throw new Error(`a metadata entry was refused: ${outcome.refusal.reason}`);
}

function isEqual(a: Uint8Array, b: Uint8Array): boolean {
  return a.length === b.length && a.every((byte, at) => byte === b[at]);
}

/** One cluster, for its subscriptions. The number of a shard is its first slot, which no split changes. */
export interface Backend {
  /** The shards that are known so far, in order. Each answer may name more. It may be read once a query was answered. */
  readonly shards: readonly number[];
  /**
   * Sends a command to the shard of its log; for a system log, to `shard`. `header` names the tenant whose quota and limits apply
   * to the command. Throws the problems of `Router`.
   */
  command<C extends Command>(command: C, header?: RequestHeader, shard?: number): Promise<OutcomeOf<C>>;
  /**
   * Asks the shard of the query's log, or else `shard`, by default the first. A query sees every write that was acknowledged before.
   * Throws as `command`.
   */
  query<Q extends Query>(query: Q, shard?: number): Promise<ResultOf<Q>>;
}

/** The Worker's cluster. `begin` makes a new `Call` for each request. */
export function backendOf(api: Api, begin: () => Call): Backend {
  let first: Shard | null = null;
  const known = (): readonly Shard[] => {
    const shards = first && api.membership.shards(first);
    // A guess would make the streams of the other shards look deleted.
    if (shards === null) throw new Error("the shards of the cluster are not known yet");
    return shards;
  };
  const context = async (slot: number): Promise<RequestContext> => {
    const call = begin();
    first = await firstShardFor(api, call);
    const shard = slot === 0 ? first : known().find((one) => firstSlotOf(one.name) === slot);
    if (shard === undefined) throw new Error(`no shard is known at the slot ${slot}`);
    return { api, call, shard };
  };
  return {
    get shards() {
      return known().map((shard) => firstSlotOf(shard.name));
    },
    async command<C extends Command>(command: C, header?: RequestHeader, slot = 0) {
      const { call, shard } = await context(slot);
      return api.shards.command({ ...call, ...(header && { header }) }, shard, command);
    },
    async query<Q extends Query>(query: Q, slot = 0) {
      const { call, shard } = await context(slot);
      if ("name" in query)
        return (await ask({ api, call, shard }, query as LogQuery, newest)).result as ResultOf<Q>;
      return (await api.router.query(call, shard, () => requestOf(query, newest))).result;
    },
  };
}

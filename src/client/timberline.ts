// The client's main class. It owns what all handles share: the current user's connection, and the producer
// ids that make single appends safe to retry.

import type { StandardSchemaV1 } from "@standard-schema/spec";
import { ProducerPool } from "./appending.ts";
import { ArgumentError, aCount, aSchema, aSignal, checkedOptions } from "./arguments.ts";
import type { TypesOf } from "./calls.ts";
import { type Change, ChangeReader, type ChangesOptions } from "./changes.ts";
import { Cluster } from "./cluster.ts";
import { Connection, type QueryParameters } from "./connection.ts";
import { type Erased, type EraseOptions, runErasure } from "./erasure.ts";
import { Handler } from "./handler.ts";
import type { HandlerActivity, HandlerStatus } from "./handler-status.ts";
import { Log } from "./log.ts";
import { type LogDefinition, toLogDefinition } from "./log-definition.ts";
import type { LogDescription } from "./log-description.ts";
import { changesRules, checkedSignal, clientRules, logsPageRules, logsRules } from "./option-rules.ts";
import type { Signalled, TimberlineOptions } from "./options.ts";
import { consistencyParameters, type ReadOptions, Records } from "./reading.ts";

export interface LogsOptions extends Signalled {
  /** Only logs whose names begin with this. @default all logs that the token allows */
  readonly prefix?: string;
  /** Only logs whose names contain this, ignoring case. This is slower than `prefix`. @default any name */
  readonly contains?: string;
  /** Only the forks of this log, up to the newest 1,000. @default forks and other logs */
  readonly forksOf?: string;
}

/** Where a page of `handlerActivity` begins. */
export interface HandlerActivityOptions extends Signalled {
  /** The first sequence number. Trimmed records are skipped. @default 0 */
  readonly from?: number;
}

/** Which logs are listed, and how many at a time. */
export interface LogsPageOptions extends LogsOptions, Pick<ReadOptions, "consistency"> {
  /** The maximum number of logs in the page. @default 100 */
  readonly limit?: number;
  /** The `cursor` of the previous page. @default the first page */
  readonly cursor?: string | undefined;
}

/** One page of a list of logs. */
export interface LogsPage {
  /** The logs, sorted by name. */
  readonly logs: readonly LogDescription[];
  /** The prefix that was used: the names of all listed logs begin with it. */
  readonly prefix: string;
  /** What the caller may do with these logs. */
  readonly actions: readonly (
    | "read"
    | "append"
    | "create"
    | "consume"
    | "close"
    | "call"
    | "state"
    | "admin"
  )[];
  /** The cursor for the next page, or null on the last one. Even an empty page may have a next one. */
  readonly cursor: string | null;
}

const logsQuery = ({ prefix, contains, forksOf }: LogsOptions): QueryParameters => ({
  prefix,
  contains,
  forks_of: forksOf,
});

/** How many logs keep their producer pool. An evicted log simply starts again with new producers. */
const POOLS_MAX = 1_000;

/** How long one request waits for idle handlers, in milliseconds. */
const IDLE_WAIT_MS = 20_000;

/**
 * A client for one cluster. Create it once and reuse it: it tracks its writes so that its reads see them, and
 * it reuses producer ids between appends. The constructor sends no request, and throws a `TypeError` if the
 * URL or another option is invalid.
 *
 * A client per append wastes storage: a log keeps about 160 bytes for each client whose records it has.
 * @example
 * const client = new Timberline({ url: "https://log.example", token: process.env.TIMBERLINE_TOKEN });
 * await client.log("orders").append({ json: { id: 1 } });
 */
export class Timberline {
  #latest: Connection;
  readonly #pools = new Map<string, ProducerPool>();
  /** Keeps the listeners of `onNextReset` alive, which a login holds weakly in a Worker. */
  readonly #resetListeners = new Set<() => void>();

  constructor(options: TimberlineOptions) {
    checkedOptions(options, clientRules);
    this.#latest = new Connection({ ...options });
  }

  /**
   * Makes the client forget its user. Call it after each login and logout, whether you use tokens or cookies.
   * The client also resets itself if a new token has another `sub` claim, or without one, another `prefix`.
   *
   * Requests, readers and producers that began earlier fail with `unauthorized`, or with an
   * `OutcomeUnknownError` if a write was already sent. Hooks drop their data and start again. Handles stay
   * valid, and their next call acts as the new user.
   * @example client.reset();
   */
  reset(): void {
    this.#latest.login.end();
  }

  /**
   * Calls `listener` once, at the next reset, so that you can drop what the previous user has read. Returns a
   * function that unsubscribes.
   * @example const unsubscribe = client.onNextReset(() => console.log("The user has changed."));
   */
  onNextReset(listener: () => void): () => void {
    const release = this.#connection().login.whenEnded(() => {
      this.#resetListeners.delete(release);
      // A listener that throws must not keep the previous user's sockets open.
      queueMicrotask(listener);
    });
    this.#resetListeners.add(release);
    return () => {
      this.#resetListeners.delete(release);
      release();
    };
  }

  /**
   * Returns a handle to a log, given its name or a `defineLog` definition, without sending a request. A
   * schema both types and validates the JSON values, whereas `client.log<Order>("orders")` only types them.
   * @example const orders = client.log("orders", { schema: z.object({ id: z.int() }) });
   */
  log<In = unknown, Out = In>(log: string | LogDefinition<In, Out>): Log<In, Out>;
  log<In, Out>(name: string, options: { readonly schema: StandardSchemaV1<In, Out> }): Log<In, Out>;
  log<In, Out>(
    log: string | LogDefinition<In, Out>,
    options: { readonly schema?: StandardSchemaV1<In, Out> } = {},
  ): Log<In, Out> {
    checkedOptions(options, { schema: aSchema });
    const { name, schema = options.schema } = toLogDefinition(log);
    if (schema !== (options.schema ?? schema))
      throw new ArgumentError(`The log "${name}" already has a schema.`);
    return new Log(name, this.#connection, schema, this.#poolOf(name));
  }

  /**
   * Lists logs sorted by name, fetching more pages as the loop needs them.
   * @example for await (const { name, tail } of client.logs({ prefix: "orders/" })) console.log(name, tail);
   */
  logs(options: LogsOptions = {}): AsyncGenerator<LogDescription, void, undefined> {
    const { signal } = checkedOptions(options, logsRules);
    return this.#connection().list("logs", "logs", { query: logsQuery(options), signal });
  }

  /**
   * Returns one page of logs. Pass its `cursor` to get the next page.
   * @example const { logs, cursor } = await client.logsPage({ limit: 50 });
   */
  async logsPage(options: LogsPageOptions = {}): Promise<LogsPage> {
    const { signal, limit, cursor, consistency } = checkedOptions(options, logsPageRules);
    const query = { ...logsQuery(options), ...consistencyParameters(this.#connection(), consistency) };
    return this.#connection().ask("GET", "logs", { query: { ...query, limit, cursor }, signal });
  }

  /**
   * Follows all logs under a prefix, including new ones. It yields their records, and tells of trims,
   * deletions and restores: see `Change`. Records are in order only within each log. After its first page,
   * the loop retries through any outage. This needs `read` on the prefix.
   *
   * This API may change before 1.0.
   * @example
   * for await (const change of client.changes({ prefix: "orders/" }))
   *   if (change.kind === "records") console.log(change.log, change.records);
   */
  changes<Json = unknown>(options: ChangesOptions = {}): AsyncIterable<Change<Json>> {
    const { signal, positions = [] } = checkedOptions(options, changesRules);
    const [connection, saved] = [this.#connection(), [...positions]];
    return new Records(async function* (stop) {
      const reader = new ChangeReader<Json>(connection, { ...options, positions: saved, signal: stop });
      for await (const change of reader.changes()) yield [change];
    }, signal);
  }

  /**
   * Erases a customer. It deletes a log or all logs with a prefix, and removes the copies in dead letters,
   * timers and waiting outputs. This needs `admin` on all logs. After an `OutcomeUnknownError`, call it
   * again. See docs/guides/backups.md#erase-a-customer for what stays, and for how long.
   * @example const { logs, forks } = await client.erase({ prefix: "customers/17/" });
   */
  erase(options: EraseOptions): Promise<Erased> {
    return runErasure(this.#connection(), options);
  }

  /**
   * Lists all handlers, including removed ones that still have state. This needs a token for all logs, and
   * does not wake any shard.
   *
   * This API may change before 1.0.
   * @example for (const { name, lag } of await client.handlers()) console.log(name, lag);
   */
  async handlers(options: Signalled = {}): Promise<readonly HandlerStatus[]> {
    const signal = checkedSignal(options);
    type List = { readonly handlers: readonly HandlerStatus[] };
    return (await this.#connection().ask<List>("GET", "handlers", { signal })).handlers;
  }

  /**
   * Waits until the handlers have processed all records so far, including any that they emit. Paused handlers
   * and dead letters are ignored. Throws `handler-failed`, with the handler's error, if a log is failing or
   * stopped, and `handler-blocked` if a handler is blocked. This needs `read` on all logs.
   *
   * It is meant for tests. While appends keep coming, it may wait until you abort `signal`.
   * @example
   * await client.log("orders").append({ json: { price: 30 } });
   * await client.handlersIdle();
   */
  async handlersIdle(options: Signalled = {}): Promise<void> {
    const signal = checkedSignal(options);
    const request = { path: "handlers-idle", query: { wait: IDLE_WAIT_MS }, signal };
    for (;;) {
      const { idle } = await this.#connection().json<{ readonly idle: boolean }>(request);
      if (idle) return;
    }
  }

  /**
   * Looks at up to 250 records of a log, and returns its calls with their outcomes, and the records that a
   * handler emitted. It may miss the newest records. This needs a token for all logs. Throws `log-not-found`.
   * @example const { records, next } = await client.handlerActivity("accounts/anna", { from: 0 });
   */
  async handlerActivity(
    log: string | LogDefinition,
    options: HandlerActivityOptions = {},
  ): Promise<HandlerActivity> {
    const { from, signal } = checkedOptions(options, { from: aCount, signal: aSignal });
    const query = { log: toLogDefinition(log).name, from };
    return this.#connection().json({ path: "handlers-activity", query, signal });
  }

  /**
   * Returns an object that calls, inspects and controls a handler, without sending a request. For typed
   * calls, pass the type of what `handle` has returned: `client.handler<typeof ledger>("ledger")`.
   *
   * This API may change before 1.0.
   * @example const invoicing = client.handler("invoicing");
   */
  handler<Declared = unknown>(
    name: string,
  ): Handler<TypesOf<Declared>["record"], TypesOf<Declared>["state"], TypesOf<Declared>["result"]> {
    return new Handler(name, this.#connection);
  }

  /**
   * Returns a handle to the cluster's status, members, splits and tenants, without sending a request.
   * @example const { leader } = await client.cluster().status();
   */
  cluster(): Cluster {
    return new Cluster(this.#connection);
  }

  readonly #connection = (): Connection => {
    const { login, options, index } = this.#latest;
    if (login.hasEnded) {
      this.#latest = new Connection(options);
      this.#latest.saw(index);
    }
    return this.#latest;
  };

  #poolOf(name: string): ProducerPool {
    const pool = this.#pools.get(name) ?? new ProducerPool();
    // Re-insert the pool, so that the map's first key is always the least recently used.
    this.#pools.delete(name);
    this.#pools.set(name, pool);
    const [oldest] = this.#pools.keys();
    if (this.#pools.size > POOLS_MAX && oldest !== undefined) this.#pools.delete(oldest);
    return pool;
  }
}

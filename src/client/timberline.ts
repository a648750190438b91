import type { StandardSchemaV1 } from "@standard-schema/spec";
import { ProducerPool } from "./appending.ts";
import { Cluster } from "./cluster.ts";
import { fromBase64Url } from "./codec.ts";
import { Connection, type QueryParameters } from "./connection.ts";
import { Handler } from "./handler.ts";
import type { HandlerState } from "./handler-state.ts";
import { Log } from "./log.ts";
import { definitionOf, type LogDefinition } from "./log-definition.ts";
import type { LogDescription } from "./log-description.ts";
import type { Signalled, TimberlineOptions, TokenSource } from "./options.ts";
import { consistencyParameters, type ReadOptions } from "./reading.ts";

export interface LogsOptions extends Signalled {
  /** Only logs whose names begin with this. @default all logs that the token allows */
  readonly prefix?: string;
  /**
   * Only logs whose names contain this, in upper or lower case. It is slower than `prefix`. @default any name
   */
  readonly contains?: string;
  /** Only the forks of the log with this name, and at most the newest 1,000. @default forks and other logs */
  readonly forksOf?: string;
}

/** Which logs are listed, and how many at a time. */
export interface LogsPageOptions extends LogsOptions, Pick<ReadOptions, "consistency"> {
  /** The most logs in the page. @default 100 */
  readonly limit?: number;
  /** The `cursor` of the previous page. @default the first page */
  readonly cursor?: string | undefined;
}

/** Logs, and where the next ones are. */
export interface LogsPage {
  /** Sorted by name. */
  readonly logs: readonly LogDescription[];
  /** The prefix that was used: the names of all listed logs begin with it. */
  readonly prefix: string;
  /** Pass it to get the next page; null on the last page. Any page may have few logs, or none. */
  readonly cursor: string | null;
}

const logsQuery = ({ prefix, contains, forksOf }: LogsOptions): QueryParameters => ({
  prefix,
  contains,
  forks_of: forksOf,
});

/** The most logs whose producers the client keeps. Any other log begins with new producers. */
const POOLS_MAX = 1_000;

/** How long one request waits for idle handlers, ms. */
const IDLE_WAIT_MS = 20_000;

/**
 * A client of one cluster. Make one client and keep it. It remembers its writes, so that its reads see them,
 * and it reuses the producers of its appends.
 * @example
 * const client = new Timberline({ url: "https://log.example", token: process.env.TIMBERLINE_TOKEN });
 * await client.log("orders").append({ json: { id: 1 } });
 */
export class Timberline {
  readonly #connection: Connection;
  readonly #pools = new Map<string, ProducerPool>();

  constructor(options: TimberlineOptions) {
    this.#connection = new Connection({ ...options, token: cachedToken(options.token) });
  }

  /**
   * A log, by its name or from `defineLog`. No request is sent. A schema types and checks its JSON values.
   * `client.log<Order>("orders")` only types them.
   * @example const orders = client.log("orders", { schema: z.object({ id: z.int() }) });
   */
  log<In = unknown, Out = In>(log: string | LogDefinition<In, Out>): Log<In, Out>;
  log<In, Out>(name: string, options: { readonly schema: StandardSchemaV1<In, Out> }): Log<In, Out>;
  log<In, Out>(
    log: string | LogDefinition<In, Out>,
    options: { readonly schema?: StandardSchemaV1<In, Out> } = {},
  ): Log<In, Out> {
    const { name, schema = options.schema } = definitionOf(log);
    return new Log(name, this.#connection, schema, this.#poolOf(name));
  }

  /**
   * Lists logs by name. It asks for them page by page, as the loop goes on.
   * @example for await (const { name, tail } of client.logs({ prefix: "orders/" })) console.log(name, tail);
   */
  logs({ signal, ...options }: LogsOptions = {}): AsyncGenerator<LogDescription, void, undefined> {
    return this.#connection.list("logs", "logs", { query: logsQuery(options), signal });
  }

  /**
   * One page of logs. Pass the page's `cursor` to get the next page.
   * @example const { logs, cursor } = await client.logsPage({ limit: 50 });
   */
  logsPage({ signal, limit, cursor, consistency, ...options }: LogsPageOptions = {}): Promise<LogsPage> {
    const query = { ...logsQuery(options), ...consistencyParameters(this.#connection, consistency) };
    return this.#connection.ask("GET", "logs", { query: { ...query, limit, cursor }, signal });
  }

  /**
   * All handlers, also removed ones whose state is left. It needs a token for all logs, and wakes no shard.
   * @example for (const { name, lag } of await client.handlers()) console.log(name, lag);
   */
  async handlers({ signal }: Signalled = {}): Promise<readonly HandlerState[]> {
    type List = { readonly handlers: readonly HandlerState[] };
    return (await this.#connection.ask<List>("GET", "handlers", { signal })).handlers;
  }

  /**
   * Resolves once the handlers have handled all records so far, and all that they have emitted in turn.
   * Paused handlers and dead letters don't count. Throws the problem `handler-failed`, with the handler's
   * error, if a log is failing or stopped. It needs a token for all logs. Use it in tests: while appends keep
   * coming, only `signal` may end the wait.
   * @example
   * await client.log("orders").append({ json: { price: 30 } });
   * await client.handlersIdle();
   */
  async handlersIdle({ signal }: Signalled = {}): Promise<void> {
    const call = { path: "handlers-idle", query: { wait: IDLE_WAIT_MS }, waitMs: IDLE_WAIT_MS, signal };
    for (;;) {
      const { idle } = await this.#connection.json<{ readonly idle: boolean }>(call);
      if (idle) return;
    }
  }

  /**
   * A handler, by its name. No request is sent.
   * @example const invoicing = client.handler("invoicing");
   */
  handler(name: string): Handler {
    return new Handler(name, this.#connection);
  }

  /**
   * The cluster's status, members, splits and tenants. No request is sent.
   * @example const { leader } = await client.cluster().status();
   */
  cluster(): Cluster {
    return new Cluster(this.#connection);
  }

  #poolOf(name: string): ProducerPool {
    const pool = this.#pools.get(name) ?? new ProducerPool();
    // The map keeps its logs in the order of their last use.
    this.#pools.delete(name);
    this.#pools.set(name, pool);
    const [oldest] = this.#pools.keys();
    if (this.#pools.size > POOLS_MAX && oldest !== undefined) this.#pools.delete(oldest);
    return pool;
  }
}

/**
 * A token that expires within this time is replaced before it is used, ms. The request takes time, and clocks
 * differ.
 */
const SPARE_MS = 10_000;

/**
 * Caches the tokens of a function: it is called again only if its last token was refused, or expires soon.
 */
function cachedToken(source: TokenSource | undefined): TokenSource | undefined {
  if (typeof source !== "function") return source;
  let last: Promise<string> | null = null;
  return async (refused) => {
    const seen = last;
    const token = await seen?.catch(() => undefined);
    if (token !== undefined && token !== refused && expiryOf(token) > Date.now() + SPARE_MS) return token;
    // Concurrent requests share one call of the function.
    if (last === null || last === seen) last = Promise.resolve(refused).then(source);
    return last;
  };
}

/** When a signed token expires, ms since the epoch. Any other token is good until it is refused. */
function expiryOf(token: string): number {
  try {
    const [, claims = ""] = token.split(".");
    const { exp } = JSON.parse(new TextDecoder().decode(fromBase64Url(claims))) as { readonly exp?: number };
    return exp === undefined ? Number.POSITIVE_INFINITY : exp * 1_000;
  } catch {
    return Number.POSITIVE_INFINITY;
  }
}

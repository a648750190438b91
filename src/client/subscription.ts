import { type Limits, limitsJson } from "./cluster.ts";
import type { Connection } from "./connection.ts";
import { isProblem } from "./errors.ts";
import { type Duration, type Signalled, toMs } from "./options.ts";

/** Which logs a subscription follows, and whom it wakes: a webhook, or workers that follow `wakeLog` and claim. */
export type SubscriptionSettings = {
  /** A pattern for the names of its logs: `*` is one part between slashes, `**` any number. @default only `logs` */
  readonly pattern?: string;
  /** The names of its logs. @default only the logs that match `pattern` */
  readonly logs?: readonly string[];
  /**
   * For each log name: the first record that is not done yet. Logs that are not named begin with their first records, so `{}`
   * wakes for all existing records.
   * @default all logs begin at their ends
   */
  readonly from?: Readonly<Record<string, number>>;
  /**
   * How long a worker may take before others get the work, unless it prolongs the lease. Choose about twice the usual time of the
   * work. If the lease is too short, work is done twice. If it is too long, work waits long after a crash.
   * @default "30s"
   */
  readonly lease?: Duration;
  /** A note for people. @default none */
  readonly description?: string;
  /**
   * Where a webhook reaches the API, such as `https://my-site.example/log`. A Worker's own `client` and a client over a service
   * binding must give it. It needs a token for all logs, and counts only when the subscription is created.
   * @default the address of this client
   */
  readonly apiUrl?: string;
  /**
   * The tenant that it counts for: the prefix and the limits of that tenant's tokens. Only the cluster's admin may name one.
   * @default the tenant of this client's token
   */
  readonly tenant?: { readonly prefix: string; readonly limits?: Partial<Limits> | undefined };
} & ({ readonly webhook: string } | { readonly wakeLog: string });

/** A subscription, and how far its logs are done. */
export interface SubscriptionState {
  readonly id: string;
  /** Whether the subscription calls a webhook, or workers claim. */
  readonly type: "webhook" | "pull-wake";
  /** The pattern for the names of its logs; null: it has only logs that were linked by name. */
  readonly pattern: string | null;
  /** Its logs, how they were linked, and the first record of each that is not done. */
  readonly logs: readonly {
    readonly name: string;
    readonly from: number;
    readonly linkType: "glob" | "explicit";
  }[];
  /** False: the pattern matches more logs than a subscription may have. */
  readonly logsComplete: boolean;
  /** The address to call, for the type `webhook`. */
  readonly webhook: { readonly url: string } | null;
  /** The log that gets the wakes, for the type `pull-wake`. */
  readonly wakeLog: string | null;
  /** How long a worker may take before others get the work, ms. */
  readonly leaseTtlMs: number;
  /** When it was created, in RFC 3339. */
  readonly createdAt: string;
  /**
   * `failed`: the last delivery failed, or the last wake ended without progress. Another attempt follows. `stopped`: too many
   * attempts failed, so only new records cause a wake. `create` with the same settings tries again at once.
   */
  readonly status: "active" | "failed" | "stopped";
  /** Unless it is `active`: why the last attempt failed, such as "The webhook answered 500." */
  readonly lastError?: string | undefined;
  /** A note for people. */
  readonly description: string | null;
}

/** A subscription in a list: without its logs, which may be many. */
export type SubscriptionListed = Omit<SubscriptionState, "logs">;

/** A subscription as the API gives it, with the names of the Durable Streams protocol. */
export type SubscriptionReport = Omit<SubscriptionState, "logs" | "logsComplete" | "wakeLog"> & {
  readonly streams: readonly {
    readonly path: string;
    readonly linkType: "glob" | "explicit";
    readonly ackedOffset: string;
  }[];
  readonly streamsComplete: boolean;
  readonly wakeStream: string | null;
};

/** A subscription: it wakes a worker when one of its logs has new records. */
export class Subscription {
  readonly id: string;
  readonly #connection: Connection;
  readonly #path: string;

  constructor(id: string, connection: Connection) {
    this.id = id;
    this.#connection = connection;
    this.#path = subscriptionPath(id);
  }

  /**
   * Creates the subscription, unless it exists with these settings. New records cause wakes from now on. With `from`, a new
   * subscription also wakes for existing records.
   * @example await subscription.create({ pattern: "mail/*", webhook: "https://mailer.example/hook" });
   */
  async create(settings: SubscriptionSettings, options: Signalled = {}): Promise<SubscriptionState> {
    const { pattern, logs, from, lease, description, tenant: owner } = settings;
    const target =
      "webhook" in settings
        ? { type: "webhook", webhook: { url: settings.webhook }, api_url: settings.apiUrl }
        : { type: "pull-wake", wake_stream: settings.wakeLog };
    const lease_ttl_ms = lease === undefined ? undefined : toMs(lease);
    const acks = from && Object.entries(from).map(([stream, seq]) => ({ stream, offset: offsetOf(seq) }));
    const tenant = owner && { prefix: owner.prefix, limits: owner.limits && limitsJson(owner.limits) };
    const json = { ...target, pattern, streams: logs, acks, lease_ttl_ms, description, tenant };
    return stateOf(await this.#connection.ask("PUT", this.#path, { json, ...options, isRepeatable: true }));
  }

  /**
   * The subscription's settings, and how far its logs are done.
   * @example const { status, logs } = await subscription.get();
   */
  async get(options: Signalled = {}): Promise<SubscriptionState> {
    return stateOf(await this.#connection.ask("GET", this.#path, options));
  }

  /**
   * Deletes the subscription, if it exists.
   * @example await subscription.delete();
   */
  async delete(options: Signalled = {}): Promise<void> {
    await this.#connection.ask("DELETE", this.#path, options);
  }

  /**
   * Adds logs. Only their new records cause wakes.
   * @example await subscription.link(["orders", "refunds"]);
   */
  async link(logs: readonly string[], options: Signalled = {}): Promise<void> {
    const json = { streams: logs };
    await this.#connection.ask("POST", `${this.#path}/streams`, { json, ...options, isRepeatable: true });
  }

  /**
   * Removes a log that was added by name.
   * @example await subscription.unlink("refunds");
   */
  async unlink(log: string, options: Signalled = {}): Promise<void> {
    const path = `${this.#path}/streams/${encodeURIComponent(log)}`;
    await this.#connection.ask("DELETE", path, { ...options, isRepeatable: true });
  }

  /**
   * Takes the waiting work. Null: there is none, or another worker has it. `worker` is this worker's name, which others can see.
   * @example const wake = await subscription.claim("worker-1");
   */
  async claim(worker: string, options: Signalled = {}): Promise<Wake | null> {
    const path = `${this.#path}/claim`;
    try {
      const claim = await this.#connection.ask<WakeReport>("POST", path, { json: { worker }, ...options });
      return new Wake(claim, this.#connection, this.id, "ack");
    } catch (error) {
      if (isProblem(error, "no-pending-work", "already-claimed")) return null;
      throw error;
    }
  }
}

/** The path of all subscriptions. */
export const subscriptionsPath = "stream/__ds/subscriptions";

export const subscriptionPath = (id: string): string => `${subscriptionsPath}/${encodeURIComponent(id)}`;

/** A subscription of a list, in the client's names. */
export function listedOf(report: Omit<SubscriptionReport, "streams">): SubscriptionListed {
  const { streamsComplete: logsComplete, wakeStream: wakeLog, ...state } = report;
  return { ...state, logsComplete, wakeLog };
}

function stateOf({ streams, ...report }: SubscriptionReport): SubscriptionState {
  const logs = streams.map(({ path, ackedOffset, linkType }) => ({
    name: path,
    from: seqOf(ackedOffset),
    linkType,
  }));
  return { ...listedOf(report), logs };
}

/** A range of records that wait for a worker. `Log.read` takes `from` and `until` as they are. */
export interface WokenLog {
  /** The log's name. */
  readonly name: string;
  /** The first record that is not done. */
  readonly from: number;
  /** One after the last record that was there when the wake began. */
  readonly until: number;
}

/** A wake as the API gives it, and the token for its acknowledgements. */
export interface WakeReport {
  readonly wakeId: string;
  readonly generation: number;
  readonly streams: readonly {
    readonly path: string;
    readonly ackedOffset: string;
    readonly tailOffset: string;
    readonly hasPending: boolean;
  }[];
  readonly token: string;
}

/** Work that a subscription gives to one worker. Others get it if this worker neither ends nor prolongs the wake in time. */
export class Wake {
  /** The id of the subscription. */
  readonly subscription: string;
  /** The wake's unique id. If a webhook gets the same id twice, both calls are for the same work. */
  readonly id: string;
  /** Counts the subscription's wakes. */
  readonly generation: number;
  /** The logs with records that wait for work. */
  readonly logs: readonly WokenLog[];
  readonly #connection: Connection;
  readonly #path: string;
  readonly #token: string;

  /** Acknowledgements are sent to `route`, below the subscription's path. */
  constructor(report: WakeReport, connection: Connection, subscription: string, route: "ack" | "callback") {
    this.subscription = subscription;
    this.id = report.wakeId;
    this.generation = report.generation;
    this.logs = report.streams
      .filter(({ hasPending }) => hasPending)
      .map((log) => ({ name: log.path, from: seqOf(log.ackedOffset), until: seqOf(log.tailOffset) }));
    this.#connection = connection;
    this.#path = `${subscriptionPath(subscription)}/${route}`;
    this.#token = report.token;
  }

  /**
   * Stores that these logs are done up to `until`, unless more is done already, and prolongs the lease. Throws the problem
   * `wake-over` if the wake is over.
   * @example await wake.ack(wake.logs.slice(0, 1));
   */
  async ack(logs: readonly Pick<WokenLog, "name" | "until">[], options: Signalled = {}): Promise<void> {
    const acks = logs.map(({ name, until }) => ({ stream: name, offset: offsetOf(until) }));
    await this.#tell({ acks }, options);
  }

  /**
   * Stores that all of `logs` is done. Returns whether there is more work. If so, another wake follows.
   * @example const hasMore = await wake.done();
   */
  done(options: Signalled = {}): Promise<boolean> {
    return this.#tell({ done: true }, options);
  }

  /**
   * Ends the wake. Another wake follows for the records that are not done.
   * @example await wake.release();
   */
  async release(options: Signalled = {}): Promise<void> {
    await this.#tell({ acks: [], done: true }, options);
  }

  async #tell(progress: object, options: Signalled): Promise<boolean> {
    const answer = await this.#connection.ask<{ readonly nextWake: boolean }>("POST", this.#path, {
      headers: { Authorization: `Bearer ${this.#token}` },
      json: { wake_id: this.id, generation: this.generation, ...progress },
      ...options,
      isRepeatable: true,
    });
    return answer.nextWake;
  }
}

/** The digits in each half of an offset. */
const digits = 16;

/** The Durable Streams offset at which this record begins. An offset has a sequence number, and a byte within that record. */
function offsetOf(seq: number): string {
  return `${String(seq).padStart(digits, "0")}_${"0".repeat(digits)}`;
}

function seqOf(offset: string): number {
  return Number.parseInt(offset, 10);
}

import type { Connection } from "./connection.ts";
import type { Signalled } from "./options.ts";

/** A stored position in a log, which workers share. */
export interface ConsumerState {
  readonly name: string;
  /** The consumer's next record. All records before it are done. */
  readonly position: number;
  /** Grows with each write, also when a lease is taken. */
  readonly version: number;
  /**
   * The worker that has the lease, and when the lease ends by the leader's clock, ms since the epoch. An
   * expired lease may still be shown.
   */
  readonly lease: { readonly holder: string; readonly until: number } | null;
}

/** A change, in the names of the API. */
export interface ConsumerChange {
  /** The consumer's next record. @default unchanged */
  readonly position?: number | undefined;
  /** Takes or prolongs the lease, or gives it back with `ttl_ms: 0`. @default unchanged */
  readonly lease?: { readonly holder: string; readonly ttl_ms: number };
}

/** One of a log's consumers. `Log.consume` does the work; these methods show and change the position. */
export class Consumer {
  readonly name: string;
  readonly #connection: Connection;
  readonly #path: string;

  /** `path` leads to the log's consumers. */
  constructor(name: string, connection: Connection, path: string) {
    this.name = name;
    this.#connection = connection;
    this.#path = `${path}/${encodeURIComponent(name)}`;
  }

  /**
   * The consumer's position, and the worker that has the lease.
   * @example const { position, lease } = await consumer.get();
   */
  get(options: Signalled = {}): Promise<ConsumerState> {
    return this.#connection.ask("GET", this.#path, options);
  }

  /**
   * Moves the consumer forward or back to this record. Creates the consumer if it does not exist. Refused
   * while a worker has the lease (`lease-held`).
   * @example await consumer.move(0);
   */
  move(position: number, options: Signalled = {}): Promise<ConsumerState> {
    return this.write({ position }, undefined, options);
  }

  /**
   * Deletes the stored position. Refused while a worker has the lease (`lease-held`).
   * @example await consumer.delete();
   */
  delete(options: Signalled = {}): Promise<void> {
    return this.#connection.ask("DELETE", this.#path, options);
  }

  /**
   * Changes the consumer if it has this `version` (0: it does not exist yet). Without a version the request
   * is not repeated, because another worker may write between two attempts.
   * @example
   * const { position, version } = await consumer.get();
   * await consumer.write({ position: position + 1 }, version);
   */
  write(change: ConsumerChange, version?: number, options: Signalled = {}): Promise<ConsumerState> {
    const condition = version === 0 ? { "If-None-Match": "*" } : { "If-Match": `"${version}"` };
    const conditional = version === undefined ? {} : { headers: condition, isRepeatable: true };
    return this.#connection.ask("PUT", this.#path, { json: change, ...conditional, ...options });
  }
}

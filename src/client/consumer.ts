import { ask, type Connection } from "./connection.ts";
import type { Signalled } from "./options.ts";

/** A stored position in a log, which workers share. */
export interface ConsumerState {
  readonly name: string;
  /** The next record that it wants: all before are done. */
  readonly position: number;
  /** Grows with each write, also when a lease is taken. */
  readonly version: number;
  /** The worker that has it, and until when, ms since the epoch on the leader's clock. One that is over may still be shown. */
  readonly lease: { readonly holder: string; readonly until: number } | null;
}

/** A change, in the names of the API. */
export interface ConsumerChange {
  /** The next record that it gets. */
  readonly position?: number | undefined;
  /** Takes or prolongs the lease, or gives it back with `ttl_ms: 0`. */
  readonly lease?: { readonly holder: string; readonly ttl_ms: number };
}

/** One of a log's consumers. `Log.consume` does its work; these methods look after it. */
export class Consumer {
  /** Its name. */
  readonly name: string;
  readonly #connection: Connection;
  readonly #path: string;

  /** `path` is that of the log's consumers. */
  constructor(name: string, connection: Connection, path: string) {
    this.name = name;
    this.#connection = connection;
    this.#path = `${path}/${encodeURIComponent(name)}`;
  }

  /** Its position, and the worker that has it. */
  get(options: Signalled = {}): Promise<ConsumerState> {
    return ask(this.#connection, { path: this.#path, ...options });
  }

  /**
   * Makes the work go on at this record, which may be an earlier one. Creates the consumer if there is none. Refused while a
   * worker has it (`lease-held`).
   */
  move(position: number, options: Signalled = {}): Promise<ConsumerState> {
    return this.write({ position }, undefined, options);
  }

  /** Deletes the stored position. Refused while a worker has it (`lease-held`). */
  delete(options: Signalled = {}): Promise<void> {
    return ask(this.#connection, { method: "DELETE", path: this.#path, ...options });
  }

  /** Changes it if this is its version (0: there is none). Without one, another worker may change it between two attempts. */
  write(change: ConsumerChange, version?: number, options: Signalled = {}): Promise<ConsumerState> {
    const condition = version === 0 ? { "If-None-Match": "*" } : { "If-Match": `"${version}"` };
    return ask(this.#connection, {
      ...{ method: "PUT", path: this.#path, json: change, isRepeatable: version !== undefined },
      ...(version === undefined ? {} : { headers: condition }),
      ...options,
    });
  }
}

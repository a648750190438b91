import { aCount, checkedOptions, checkedValue } from "./arguments.ts";
import { type Connection, pathSegment } from "./connection.ts";
import { aConsumerPosition, checkedSignal, consumerChangeRules } from "./option-rules.ts";
import type { Signalled } from "./options.ts";

/** A stored position in a log, which workers share. */
export interface ConsumerState {
  readonly name: string;
  /** The consumer's next record. All records before it are done. */
  readonly position: number;
  /** Set until a worker has found a record. Meanwhile `position` follows the log's earliest one. */
  readonly floating?: true | undefined;
  /** Increases with every write, including one that only acquires the lease. */
  readonly version: number;
  /**
   * The worker that holds the lease, and when the lease ends by the leader's clock, in milliseconds since the
   * epoch. An expired lease may still be shown.
   */
  readonly lease: { readonly holder: string; readonly until: number } | null;
}

/** A change to a consumer, with the HTTP API's field names. */
export interface ConsumerChange {
  /** The consumer's next record. @default unchanged */
  readonly position?: number | "earliest" | undefined;
  /** Acquires or renews the lease, or releases it with `ttl_ms: 0`. @default unchanged */
  readonly lease?: { readonly holder: string; readonly ttl_ms: number };
}

/**
 * Inspects and changes a consumer's stored position. To process records, use `Log.consume`. Every method
 * throws a `TimberlineError` on failure.
 */
export class Consumer {
  readonly name: string;
  readonly #connection: () => Connection;
  readonly #path: string;

  /** `path` leads to the log's consumers. */
  constructor(name: string, connection: () => Connection, path: string) {
    this.name = name;
    this.#connection = connection;
    this.#path = `${path}/${pathSegment(name)}`;
  }

  /**
   * Returns the consumer's position, and the worker that holds the lease.
   * @example const { position, lease } = await consumer.get();
   */
  async get(options: Signalled = {}): Promise<ConsumerState> {
    return this.#connection().ask("GET", this.#path, { signal: checkedSignal(options) });
  }

  /**
   * Moves the consumer forward or back to a sequence number, and creates the consumer if necessary. With
   * `"earliest"`, it continues with the first record that its next worker finds. Throws `lease-held` while a
   * worker holds the lease.
   * @example await consumer.move("earliest");
   */
  async move(position: number | "earliest", options: Signalled = {}): Promise<ConsumerState> {
    return this.write(
      { position: checkedValue("position", position, aConsumerPosition) },
      undefined,
      options,
    );
  }

  /**
   * Deletes the stored position. Throws `lease-held` while a worker holds the lease.
   * @example await consumer.delete();
   */
  async delete(options: Signalled = {}): Promise<void> {
    return this.#connection().ask("DELETE", this.#path, { signal: checkedSignal(options) });
  }

  /**
   * Changes the consumer if it still has this `version`, and throws `version-mismatch` otherwise. Version 0
   * means that it must not exist yet. Without a version, the request is not retried after a lost response,
   * because another worker may have written in between.
   * @example
   * const { position, version } = await consumer.get();
   * await consumer.write({ position: position + 1 }, version);
   */
  async write(change: ConsumerChange, version?: number, options: Signalled = {}): Promise<ConsumerState> {
    const json = checkedOptions(change, consumerChangeRules);
    checkedOptions({ version }, { version: aCount });
    const condition = version === 0 ? { "If-None-Match": "*" } : { "If-Match": `"${version}"` };
    const conditional = version === undefined ? {} : { headers: condition, isRepeatable: true };
    return this.#connection().ask("PUT", this.#path, {
      json,
      ...conditional,
      signal: checkedSignal(options),
    });
  }
}

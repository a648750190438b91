import { RpcTarget, WorkerEntrypoint } from "cloudflare:workers";
import type { Appended, AppendOptions } from "../client/appending.ts";
import type { LogRecord, RecordInput } from "../client/codec.ts";
import type { Log } from "../client/log.ts";
import type { Page, PageOptions, ReadOptions } from "../client/reading.ts";
import type { Env } from "../protocol/platform/env.ts";
import { client, serveOwn } from "./own-client.ts";
import { wholeApp } from "./timberline.ts";

/**
 * Any JSON value, as far as the types of Workers RPC can carry it: neither `unknown` nor a recursive type.
 */
export type RemoteJson = null | boolean | number | string | object;

/**
 * `from`: where to begin; by default the earliest record. `waitMs`: how long `next` waits for records; by
 * default 20,000.
 */
export type FollowOptions = Pick<ReadOptions, "from"> & Pick<PageOptions, "waitMs">;

/**
 * The logs for the account's other Workers, through a service binding. They need no token, and may do
 * everything. Of an error, only the message reaches the caller; it begins with the kind of the problem.
 */
export class TimberlineService extends WorkerEntrypoint<Env> {
  /** Serves the whole API. Give the binding's `fetch` to this package's client. */
  override fetch(request: Request): Response | Promise<Response> {
    return serveOwn(request, this.env, wholeApp);
  }

  /** Appends a record, or a batch as a whole, exactly once. Resolves with the position of its records. */
  append(
    log: string,
    records: RecordInput | readonly RecordInput[],
    options?: Omit<AppendOptions, "signal">,
  ): Promise<Appended> {
    return this.#log(log).append(records, options);
  }

  /** One page of records, from `from` up to a limit. The page's `next` is where the next page begins. */
  read(log: string, options?: Omit<PageOptions, "signal">): Promise<Page<RemoteJson, RemoteJson>> {
    return this.#log(log).page(options);
  }

  /** The records from `from` on, and then each new one. */
  follow(log: string, options?: FollowOptions): FollowedLog {
    return new FollowedLog(this.#log(log), { waitMs: 20_000, ...options });
  }

  #log(name: string): Log<unknown, RemoteJson> {
    return client.log(name) as Log<unknown, RemoteJson>;
  }
}

/** A log that is followed. It asks for records only when its caller does. */
export class FollowedLog extends RpcTarget {
  readonly #log: Log<unknown, RemoteJson>;
  #options: FollowOptions;
  #last: Promise<unknown> = Promise.resolve();

  constructor(log: Log<unknown, RemoteJson>, options: FollowOptions) {
    super();
    this.#log = log;
    this.#options = options;
  }

  /**
   * The next records; none if nothing came for `waitMs`. Null: the log is closed, and all its records were
   * returned. The wait is limited because a call goes on after its caller is gone.
   */
  next(): Promise<readonly LogRecord<RemoteJson>[] | null> {
    // Two calls at once must not get the same records.
    const next = this.#last.then(() => this.#next());
    this.#last = next.catch(() => undefined);
    return next;
  }

  async #next(): Promise<readonly LogRecord<RemoteJson>[] | null> {
    const { records, next, closed, snapshot } = await this.#log.page(this.#options);
    if (snapshot)
      throw new TypeError(
        "`follow` gives only records. Get the snapshot with `read`, and follow from its `next`.",
      );
    this.#options = { ...this.#options, from: next };
    return closed && records.length === 0 ? null : records;
  }
}

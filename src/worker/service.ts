import { RpcTarget, WorkerEntrypoint } from "cloudflare:workers";
import type { Appended, AppendOptions } from "../client/appending.ts";
import type { LogRecord, RecordInput } from "../client/codec.ts";
import type { Log } from "../client/log.ts";
import type { Page, PageOptions, ReadOptions } from "../client/reading.ts";
import type { Env } from "../protocol/platform/env.ts";
import { client, serveOwn } from "./own-client.ts";
import { wholeApp } from "./timberline.ts";

/** Any JSON value. The types of Workers RPC support neither `unknown` nor a recursive type. */
export type RemoteJson = null | boolean | number | string | object;

/**
 * `from` is where to begin, by default the earliest record. `waitMs` is how long `next` waits for records, by
 * default 20,000.
 */
export type FollowOptions = Pick<ReadOptions, "from"> & Pick<PageOptions, "waitMs">;

/**
 * Gives your other Workers access to the logs through a service binding. They need no token, and have all
 * permissions. Only the message of an error reaches the caller, so it begins with the kind of the problem.
 */
export class TimberlineService extends WorkerEntrypoint<Env> {
  /** Serves the whole API. Pass the binding's `fetch` to this package's client. */
  override fetch(request: Request): Response | Promise<Response> {
    return serveOwn(request, this.env, wholeApp);
  }

  /** Appends a record, or an atomic batch, exactly once. Resolves with the position of its records. */
  append(
    log: string,
    records: RecordInput | readonly RecordInput[],
    options?: Omit<AppendOptions, "signal">,
  ): Promise<Appended> {
    return this.#log(log).append(records, options);
  }

  /**
   * Reads one page of records, from `from` up to a limit. The page's `next` is where the next page begins.
   */
  read(log: string, options?: Omit<PageOptions, "signal">): Promise<Page<RemoteJson, RemoteJson>> {
    return this.#log(log).page(options);
  }

  /** Follows a log: first the existing records, starting at `from`, and then each new one. */
  follow(log: string, options?: FollowOptions): FollowedLog {
    return new FollowedLog(this.#log(log), { waitMs: 20_000, ...options });
  }

  #log(name: string): Log<unknown, RemoteJson> {
    return client.log(name) as Log<unknown, RemoteJson>;
  }
}

/** A live reader of a log. It only fetches records when you call `next`. */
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
   * Returns the next records, or an empty array if none arrive within `waitMs`. Returns null at the end of a
   * closed log. The wait is limited because an RPC call keeps running after its caller is gone.
   */
  next(): Promise<readonly LogRecord<RemoteJson>[] | null> {
    // Queue concurrent calls, or they would read from the same position and return the same records.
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

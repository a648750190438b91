import { vi } from "vitest";
import type { LogRecord } from "../../../../../src/client/codec.ts";
import { Connection } from "../../../../../src/client/connection.ts";
import { Consumer } from "../../../../../src/client/consumer.ts";
import { type ConsumeOptions, Consumption } from "../../../../../src/client/consumption.ts";
import { unlessAborted } from "../../../../../src/client/pause.ts";
import type { Harness } from "../../../../support/worker/api/harness.ts";

/**
 * What becomes of a request: it arrives and its answer is lost; it is lost; or it arrives when the test says
 * so.
 */
export type Fault = "lost-answer" | "lost" | "late";

const root = "http://log.test";

/** A worker on the consumer `c` of the log `a`: the client over the API, in the same process. */
export class Worker {
  readonly consumer: Consumer;
  /** Of the next writes to the consumer, in turn. */
  readonly faults: Fault[] = [];
  /** Writes that arrive late. */
  readonly late: (() => Promise<Response>)[] = [];
  readonly #api: Harness;
  readonly #fault: (method: string) => Fault | undefined;

  /** `fault`: that of the next request, rather than by `faults`. */
  constructor(api: Harness, fault?: () => Fault | undefined) {
    this.#api = api;
    this.#fault = fault ?? ((method) => (method === "PUT" ? this.faults.shift() : undefined));
    const connection = new Connection({ url: root, fetch: (url, init) => this.#fetch(url, init) });
    this.consumer = new Consumer("c", () => connection, "logs/a/consumers");
  }

  /** Follows a log that has the records before `tail` and gets no others. */
  consume(tail: number, options: ConsumeOptions = {}): Consumption<number> {
    const follow = async function* (range: {
      readonly from: number | "earliest";
      readonly signal: AbortSignal | undefined;
    }) {
      for (let seq = range.from === "earliest" ? 0 : range.from; seq < tail; seq++) {
        range.signal?.throwIfAborted();
        yield { seq, timestamp: 0, headers: {}, json: seq } satisfies LogRecord<number>;
      }
      await unlessAborted(new Promise(() => {}), range.signal);
    };
    return new Consumption(this.consumer, follow, { lease: "30s", ...options });
  }

  async #fetch(url: string, { method = "GET", headers, body, signal }: RequestInit): Promise<Response> {
    const send = () =>
      this.#api.request(method, url.slice(root.length), {
        method,
        ...(headers === undefined ? {} : { headers }),
        ...(typeof body === "string" ? { body } : {}),
      });
    signal?.throwIfAborted();
    const fault = this.#fault(method);
    if (fault === undefined) return send();
    if (fault === "lost-answer") await send();
    if (fault === "late") this.late.push(send);
    throw new TypeError("the connection was lost");
  }
}

/** Lets time pass for clients and for the cluster, until `isSo`. */
export async function until(api: Harness, isSo: () => boolean): Promise<void> {
  for (let steps = 0; !isSo(); steps++) {
    if (steps > 10_000) throw new Error(`it never came to: ${isSo}`);
    api.cluster.pass(50);
    await vi.advanceTimersByTimeAsync(50);
  }
}

/** Lets time pass until the promise is settled. */
export async function inTime<T>(api: Harness, promise: Promise<T>): Promise<T> {
  let isSettled = false;
  const settled = promise.finally(() => {
    isSettled = true;
  });
  settled.catch(() => {});
  await until(api, () => isSettled);
  return settled;
}

import { arrivals, producers } from "../../../../scripts/bench/reference/workload.ts";
import type { Appended } from "../../../../src/client/appending.ts";
import { toBase64 } from "../../../../src/client/codec.ts";
import { Connection, logPath } from "../../../../src/client/connection.ts";
import { Timberline } from "../../../../src/client/timberline.ts";
import { require } from "../../checks/finding.ts";
import { listQuery } from "../../cluster/answers.ts";
import type { Edge } from "../../cluster/edge.ts";
import type { Scene } from "../log/application.ts";
import { bytesOf } from "../log/checker.ts";
import { isPageOf } from "../log/readers.ts";
import { appending } from "../log/writers.ts";
import type { Scenario } from "./scenario.ts";

/** One HTTP request to a Worker. Times are on the scheduler's clock. */
export interface Sample {
  readonly isAppend: boolean;
  readonly sentAt: number;
  readonly endedAt: number;
  /** A refusal has `Retry-After`, and a failure doesn't. */
  readonly outcome: "done" | "refused" | "failed" | "cancelled";
}

/** What a log can recognize a repeated append by. */
type Key = "id" | "producer" | "none";

/** The final checks list the logs by this prefix. */
const listed = (log: string): string => `${listQuery.prefix}/${log}`;

/** The Worker has answered every request by then. The client waits no longer either. */
const answerMsMax = 15_000;

/** Sends the reference application's orders through its isolates, and times every request. */
export class Traffic {
  readonly samples: Sample[] = [];
  /** The calls of the client library, each with all its retries. */
  readonly clientCalls: Sample[] = [];
  /** The appends without a key. Nobody retries them, unless `retriesRefusals` is set. */
  readonly posts: Sample[] = [];
  /** Each append draws one of these. */
  keys: readonly Key[] = ["id", "producer", "none"];
  /** Whether an append without a key is sent again after a refusal, as in a storm of retries. */
  retriesRefusals = false;
  readonly #scene: Scene;
  readonly #scenario: Scenario;
  readonly #callers: readonly { client: Timberline; connection: Connection }[];
  readonly #calls: Promise<unknown>[] = [];

  constructor(scene: Scene, scenario: Scenario, edges: readonly Edge[]) {
    this.#scene = scene;
    this.#scenario = scenario;
    this.#callers = edges.map((edge) => {
      const fetch = (url: string, init: RequestInit) => this.#fetch(edge, url, init);
      const options = { ...edge.clientOptions, fetch, retryForMs: scenario.retryForMs };
      return { client: new Timberline(options), connection: new Connection(options) };
    });
  }

  /** Sends requests at their rate, without waiting for answers. About `reads` of them are reads. */
  async send(perSecond: number, durationMs: number, reads: number): Promise<void> {
    const { world, oracle } = this.#scene;
    const load = { perSecond, durationMs, from: producers.slice(0, this.#callers.length) };
    for (const { atMs, producer, log } of arrivals(() => world.random.float(), load))
      world.after(atMs, () => {
        if (world.random.chance(reads) && oracle.find(listed(log)) !== null) this.read(producer.id, log);
        else this.append(producer.id, log);
      });
    await world.sleep(durationMs);
  }

  /** Starts an append. */
  append(isolate: number, orders: string, key = this.#scene.world.random.pick(this.keys)): void {
    const { checker, unique } = this.#scene;
    const { client, connection } = this.#callerIn(isolate);
    const log = listed(orders);
    const retryForMs = this.retriesRefusals ? undefined : 0;
    const record = unique();
    const bytes = bytesOf(record);
    const json = { records: [{ base64: toBase64(bytes) }] };
    const calls = {
      id: () => client.log(log).append([{ bytes }], { id: `id-${record}` }),
      producer: () => client.log(log).append([{ bytes }]),
      none: () => connection.ask<Appended>("POST", logPath(log, "records"), { json, retryForMs }),
    };
    const call = checker.write(appending(log, [record]), calls[key]);
    this.#start(this.#timed(true, call, key === "none" ? this.posts : this.clientCalls));
  }

  /** Waits until all calls so far have returned. */
  async drain(): Promise<void> {
    await Promise.all(this.#calls.splice(0));
  }

  /** Starts a linearizable read. */
  read(isolate: number, orders: string): void {
    const log = listed(orders);
    const read = () => this.#callerIn(isolate).client.log(log).page({ from: 0, limit: 2 });
    const call = this.#scene.checker.read(log, read, (page, version) => isPageOf(page, version, 0));
    this.#start(this.#timed(false, call, this.clientCalls));
  }

  async #timed(isAppend: boolean, call: Promise<object | null>, samples: Sample[]): Promise<void> {
    const { scheduler } = this.#scene.world;
    const sentAt = scheduler.now;
    const outcome = (await call) === null ? "failed" : "done";
    samples.push({ isAppend, sentAt, endedAt: scheduler.now, outcome });
  }

  #callerIn(isolate: number) {
    const caller = this.#callers[isolate];
    if (caller === undefined) throw new RangeError(`There is no isolate ${isolate}.`);
    return caller;
  }

  #start(call: Promise<unknown>): void {
    this.#calls.push(call);
    this.#scene.world.spawn(call);
  }

  /** A request ends when it is cancelled, and also with its response: what it has left running stops. */
  async #fetch(edge: Edge, url: string, init: RequestInit): Promise<Response> {
    const { world } = this.#scene;
    const { scheduler, random } = world;
    const sentAt = scheduler.now;
    const stopWatching = world.after(answerMsMax, () =>
      require(false, "the Worker answers", () => `${init.method} ${url} hangs`),
    );
    const stopAfterMs = random.chance(this.#scenario.cancelled) ? random.float() ** 2 * 3_000 : 0;
    const response = await edge.serve(url, init, stopAfterMs).catch(() => null);
    stopWatching();
    const outcome = outcomeOf(response);
    world.coverage.count(`load: a request, ${outcome}`);
    this.samples.push({ isAppend: init.method === "POST", sentAt, endedAt: scheduler.now, outcome });
    if (response === null) throw new TypeError("fetch failed");
    return response;
  }
}

function outcomeOf(response: Response | null): Sample["outcome"] {
  if (response === null) return "cancelled";
  if (response.ok) return "done";
  return response.headers.has("Retry-After") ? "refused" : "failed";
}

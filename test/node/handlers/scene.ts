import { setImmediate } from "node:timers/promises";
import { expect } from "vitest";
import type { Invocation, InvocationResult } from "../../../src/core/handlers/invocation.ts";
import { letterId } from "../../../src/core/handlers/state.ts";
import { slotOf } from "../../../src/core/log/slot.ts";
import { appendCommand } from "../../../src/core/log/state.ts";
import type { Command } from "../../../src/core/log/types.ts";
import { DELIVERY_MS, type HandlerHost } from "../../../src/node/host.ts";
import { type NodeOptions, optionsFrom } from "../../../src/protocol/platform/node-options.ts";
import type { HandlerOperation } from "../../../src/protocol/transport/handlers.ts";
import type { Answer, Request } from "../../../src/protocol/transport/requests.ts";
import {
  type Definition,
  define,
  type HandlerContext,
  type HandlerOptions,
  type HandlerRecord,
} from "../../../src/runner/definition.ts";
import { Runner } from "../../../src/runner/runner.ts";
import { batchOf, range, valuesIn } from "../../core/handlers/records.ts";
import { Fleet } from "../fleet.ts";
import type { MemoryBucket } from "../memory-bucket.ts";
import { asking, doing, split } from "../splitting.ts";

type Run = (record: HandlerRecord, context: HandlerContext) => unknown;

interface Setting {
  readonly nodes?: number;
  readonly options?: Partial<NodeOptions>;
  readonly archive?: MemoryBucket;
}

export const minuteMs = 60_000;
export const deployed = optionsFrom({});

export const appending = (log: string, values: readonly unknown[]): Command =>
  appendCommand(log, batchOf(values), { creates: "untyped" });

/** A name with this prefix that `Scene.split` leaves in `main`, or moves to `main~8`. */
export function nameIn(shard: "main" | "main~8", prefix: string): string {
  return prefix + range(0, 99).find((at) => slotOf(prefix + at) < 0x8000 === (shard === "main"));
}

/** A `Fleet` with the deployed timing, whose Worker declares the handler `bill`. Its runners are real. */
export class Scene {
  readonly fleet: Fleet;
  /** Each call of the handler's function. */
  readonly calls: { log: string; seq: number; id: string; at: number }[] = [];
  /** Nodes that no other node reaches. */
  readonly down = new Set<string>();
  /** How many calls and answers nodes have sent to each other. */
  messages = 0;
  /** While it is set, each invocation ends with this result, and reaches no runner. */
  runnerFault: InvocationResult | null = null;
  /** Whether the answers to appends in other shards get lost. */
  losesAnswers = false;
  readonly #nodes = new Set<string>();
  #definitions: readonly Definition[] = [];
  #isSplit = false;
  /** Whether a runner has promises to settle before time goes on. */
  #hasMicrotasks = false;

  constructor({ nodes = 3, options, archive }: Setting = {}) {
    this.fleet = new Fleet({ ...deployed, ...options }, archive, {
      regions: ["wnam", "enam", "weur"].slice(0, nodes),
      handlersOf: (node) => this.#handlersOf(node),
    });
    this.fleet.passes = (from, to) => {
      this.messages += 1;
      return !this.down.has(from) && !this.down.has(to);
    };
  }

  get now(): number {
    return this.fleet.host("main/1").now();
  }

  get seqs(): readonly number[] {
    return this.calls.map(({ seq }) => seq);
  }

  /** Deploys a handler of `in/*` that runs `run`, and then copies the record to `target`. */
  async deploy(options: Partial<HandlerOptions> = {}, run: Run = () => {}, target: string | null = "out") {
    const copy: Run = async (record, context) => {
      this.calls.push({ log: context.log, seq: record.seq, id: record.id, at: this.now });
      await run(record, context);
      if (target !== null) context.emit(target, { json: record.json });
    };
    await this.deployAll([define("bill", { logs: "in/*", ...options }, { form: "record", run: copy })]);
    return this;
  }

  async deployAll(definitions: readonly Definition[]): Promise<void> {
    await this.untilAsleep();
    this.#definitions = definitions;
    this.restart();
    // An object runs new code only once it gets an event. A request for its status is the least one.
    for (const node of this.#nodes) this.fleet.node(node).keepAlarm();
    await this.pass(100);
  }

  /** Changes the code while the nodes run, as a development server does. */
  reload(definitions: readonly Definition[]): void {
    this.#definitions = definitions;
  }

  restart(): void {
    for (const node of this.#nodes) this.fleet.restart(node);
  }

  split(): void {
    split(this.fleet);
    this.#isSplit = true;
  }

  /** Moves all wall clocks forward at once. */
  jump(ms: number): void {
    for (const node of this.#nodes) this.fleet.host(node).setBack(-ms);
  }

  /** What a handler awaits in place of I/O. */
  io(ms: number): Promise<void> {
    return new Promise((resolve) => this.#after([...this.#nodes].at(-1) ?? "", ms, resolve));
  }

  /** Lets time pass, without any request. */
  async until(isReached: () => boolean, withinMs = minuteMs): Promise<void> {
    for (const end = this.now + withinMs; !isReached(); ) {
      if (this.now > end) throw new Error(`never reached: ${isReached}`);
      const pause = Math.min(end, this.now + minuteMs / 2);
      this.fleet.until(() => this.#hasMicrotasks || this.now > pause || isReached());
      this.#hasMicrotasks = false;
      await setImmediate();
    }
  }

  pass(ms: number): Promise<void> {
    const end = this.now + ms;
    return this.until(() => this.now >= end, ms);
  }

  untilAsleep(): Promise<void> {
    return this.until(() => this.#up.every((node) => this.fleet.node(node).status()?.asleep));
  }

  /** Waits until no node has an alarm or a timer. After that, nothing happens without a request. */
  async untilIdle(withinMs = minuteMs): Promise<void> {
    const hosts = this.#up.map((node) => this.fleet.host(node));
    await this.pass(10);
    await this.until(
      () => hosts.every(({ alarmAt, pending }) => alarmAt === null && pending === 0),
      withinMs,
    );
  }

  leader(shard = "main"): string {
    const nodes = this.#up.filter((node) => node.startsWith(`${shard}/`));
    return nodes.find((node) => this.fleet.node(node).status()?.role === "leader") ?? nodes[0] ?? "";
  }

  ask(request: Request, shard = "main"): Answer {
    const answer = this.fleet.ask(this.leader(shard), request);
    if (answer.kind !== "failure" || answer.reason !== "not-leader") return answer;
    this.fleet.pass(2 * deployed.electionTimeoutMs);
    return this.fleet.ask(this.leader(shard), request);
  }

  do(command: Command): void {
    const answer = this.ask(doing(command), this.#shardOf(command.name));
    expect(answer).toMatchObject({ outcome: { kind: expect.not.stringMatching("refused") } });
  }

  append(log: string, ...values: readonly unknown[]): void {
    this.do(appending(log, values));
  }

  /** Gives each of the logs `in/<number>` its number as a record. */
  fill(numbers: readonly number[]): void {
    this.ask({ kind: "commands", commands: numbers.map((at) => appending(`in/${at}`, [at])) });
  }

  read(name = "out"): readonly unknown[] {
    const limits = { until: null, recordsMax: 10_000, bytesMax: 4_000_000, waitMs: 0 };
    const request = asking({ kind: "page", name, from: { at: "earliest" }, ...limits });
    const answer = this.ask(request, this.#shardOf(name));
    if (answer.kind !== "result") throw new Error(JSON.stringify(answer));
    return answer.result?.kind === "page" ? valuesIn(answer.result.batches) : [];
  }

  operate(operation: HandlerOperation, shard = "main"): Answer {
    return this.ask({ kind: "handler", handler: "bill", operation }, shard);
  }

  letters(shard = "main") {
    const answer = this.operate({ kind: "letters", prefix: "", after: null, limit: 500 }, shard);
    if (answer.kind === "handler" && answer.result && "letters" in answer.result)
      return answer.result.letters;
    throw new Error(JSON.stringify(answer));
  }

  redrive(shard = "main"): void {
    this.operate({ kind: "redrive", ids: this.letters(shard).map(letterId) }, shard);
  }

  status(shard = "main") {
    return this.fleet.node(this.leader(shard)).handlers?.[0];
  }

  get #up(): readonly string[] {
    return [...this.#nodes].filter((node) => !this.down.has(node));
  }

  #shardOf(log: string): string {
    return this.#isSplit && slotOf(log) >= 0x8000 ? "main~8" : "main";
  }

  #after(node: string, ms: number, run: () => void): () => void {
    return this.fleet.host(node).after(ms, () => {
      this.#hasMicrotasks = true;
      run();
    });
  }

  #handlersOf(node: string): HandlerHost {
    this.#nodes.add(node);
    const definitions = () => this.#definitions;
    return {
      get declarations() {
        return definitions();
      },
      secret: () => `${node} ${this.now}`,
      invoke: (invocation, _, done) => {
        const caller = this.fleet.node(node);
        this.#hasMicrotasks = true;
        void this.#invoke(node, invocation).then(
          (result) => caller === this.fleet.node(node) && done(result),
        );
      },
      append: (command, done) => {
        const to = { shard: node.startsWith("main/") ? "main~8" : "main", id: 2, region: "enam" };
        this.fleet
          .host(node)
          .ask(to, doing(command), DELIVERY_MS, (answer) =>
            done(answer?.kind === "outcome" && !this.losesAnswers ? answer.outcome : "no answer"),
          );
      },
    };
  }

  async #invoke(node: string, invocation: Invocation): Promise<InvocationResult> {
    const handler = this.#definitions.find(({ name }) => name === invocation.handler);
    if (handler === undefined) throw new Error(`${invocation.handler} is not declared`);
    const runner = new Runner({
      env: null,
      waitsMax: 1_000,
      after: (ms, run) => this.#after(node, ms, run),
      now: () => this.now,
      outages: () => 0,
      logError: () => {},
    });
    // The function must not run inside the node's cycle.
    await null;
    return this.runnerFault ?? runner.run(handler, invocation);
  }
}

/** A service that a handler needs, and that is down until a test repairs it. */
export class Service {
  isDown = true;

  /** Fails for each record, or only for those with the given values. */
  failing(...values: readonly unknown[]): Run {
    return ({ json }) => {
      if (this.isDown && (values.length === 0 || values.includes(json))) throw new Error("503");
    };
  }
}

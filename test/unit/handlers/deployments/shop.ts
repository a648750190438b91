import { camelCased } from "../../../../src/client/errors.ts";
import type { HandlerStatus } from "../../../../src/client/handler-status.ts";
import { declarations } from "../../../../src/handlers/isolate/declarations.ts";
import { schemaVersionsOf } from "../../../../src/handlers/rules/accepted.ts";
import type { Letter } from "../../../../src/handlers/rules/letters.ts";
import type { HandlerDefinition } from "../../../../src/handlers/runner/definition.ts";
import { clipBatch } from "../../../../src/log/records.ts";
import { ScriptedNodes } from "../../../simulation/scripted/nodes.ts";
import { Random } from "../../../simulation/world/random.ts";
import { HandlerApp } from "../../../support/handlers/leader/handler-app.ts";
import { fileOf, restore } from "../../../support/handlers/leader/restoring.ts";
import { valuesIn } from "../../../support/handlers/rules/records.ts";
import { asking } from "../../../support/node/splitting.ts";
import { Harness, oneRegion } from "../../../support/worker/api/harness.ts";
import { type Book, Books } from "./books.ts";
import { codeOf, keeperOf, type Order, type Release } from "./releases.ts";

/** The real Worker, one real node and its real runners, each of which may have another release. */
export class Shop {
  readonly random: Random;
  readonly books = new Books();
  /** What has happened, for the message of a finding and for the coverage. */
  readonly events: { readonly kind: string; readonly detail: string }[] = [];
  app = new HandlerApp({ nodes: 1 });
  /** All releases so far, the one that was deployed last, and those that may still be running. */
  readonly releases: Release[] = [];
  current: Release;
  running: readonly Release[] = [];
  readonly #metadata = { id: "", tag: "", timestamp: "" };
  readonly #code = new Map<Release, readonly HandlerDefinition[]>();
  #api = this.#connect();

  constructor(seed: number) {
    this.random = new Random(seed);
    const from = this.random.pick([null, "earliest"] as const);
    const traits = { version: 0, lacksSteps: false, hasMailer: false, hasTips: false };
    this.current = { uploadedAt: 0, layout: "whole", from, ...traits };
  }

  note(kind: string, ...details: readonly unknown[]): void {
    const seconds = Math.floor(this.app.cluster.world.scheduler.now / 1_000);
    this.events.push({ kind, detail: `${JSON.stringify(details)} at ${seconds} s` });
  }

  /** Begins the book of a new log. After `handlers rm`, no handler may be left to hold its retention back. */
  open(log: string, start = 0): Book {
    const book = this.books.open(log, start);
    book.wasUnguarded = this.books.hasDeletedData && this.running.some((one) => !keeperOf(one, log));
    return book;
  }

  anyBook(): Book {
    return this.random.pick([...this.books.all.values()]);
  }

  upload(changes: Partial<Release>): Release {
    const release = { ...this.current, ...changes, uploadedAt: this.releases.length + 1 };
    this.releases.push(release);
    return release;
  }

  /** Restarts all objects. In a gradual deployment, the node or its runners stay on another release. */
  async deploy(release: Release, node = release, runners = release): Promise<void> {
    this.running = [node, runners];
    this.offer(release, runners);
    this.app.reload(this.#codeOf(node));
    this.app.restart();
    for (const machine of this.app.cluster.machines) machine.load().keepAlarm();
    await this.app.pass(5_000);
  }

  /** Gives a release to the Worker. Objects keep their code, and a runner gets `runners` if it restarts. */
  offer(release: Release, runners = release): void {
    this.current = release;
    this.running = [...new Set([...this.running, release])];
    this.app.version = runners.uploadedAt;
    this.app.runnerCode = this.#codeOf(runners);
  }

  /** Restores a backup into a new cluster, which has the current release. */
  async moveToNewCluster(): Promise<void> {
    const file = await fileOf(this.app);
    const { now } = this.app;
    this.app = new HandlerApp({ nodes: 1 });
    this.#api = this.#connect();
    await this.app.pass(now - this.app.now);
    await this.deploy(this.current);
    await restore(this.app, file);
  }

  /** Sends a request to a Worker with this release. `problem` is null for a success. */
  async send(release: Release, method: string, path: string, body?: unknown) {
    declarations().splice(0, Infinity, ...this.#codeOf(release));
    this.#metadata.timestamp = new Date(release.uploadedAt).toISOString();
    const url = `/v1/${path}${path.includes("?") ? "&" : "?"}timeout_ms=1000`;
    const init = { body: JSON.stringify(body), headers: { "Content-Type": "application/json" } };
    const response = await this.#api.request(method, url, init);
    declarations().length = 0;
    const json = JSON.parse((await response.text()) || "null");
    return { json, problem: response.ok ? null : String(json.type).replace("/problems/", "") };
  }

  async status(): Promise<readonly HandlerStatus[]> {
    const { json } = await this.send(this.current, "GET", "handlers");
    return camelCased(json.handlers);
  }

  /** Reads a log from the node, and enters its records into its book. */
  read({ log: name, orders }: Book) {
    const limits = { until: null, recordsMax: 1_000, bytesMax: 1_000_000, waitMs: 0 };
    const answer = this.app.ask(asking({ kind: "page", name, from: { at: "earliest" }, ...limits }));
    if (answer.kind !== "result" || answer.result?.kind !== "page") throw new Error(JSON.stringify(answer));
    const { from: earliest, next: tail } = answer.result;
    const batches = answer.result.batches.map((batch) => clipBatch(batch, earliest, tail));
    for (const [at, order] of valuesIn(batches).entries()) orders.set(earliest + at, order as Order);
    return { earliest, tail, batches };
  }

  /** What the node has stored for a handler in a log, or null if it does not let that handler begin. */
  stored(handler: string, { log: name }: Book) {
    const answer = this.app.ask({ kind: "state", handler, name });
    return answer.kind === "state" ? answer : null;
  }

  /** A handler's dead letters for trimmed records of a log. */
  gapLetters(handler: string, { log }: Book): readonly Letter[] {
    const operation = { kind: "letters", log, seq: null, after: null, limit: 500 } as const;
    const answer = this.app.ask({ kind: "handler", handler, operation });
    if (answer.kind !== "handler" || !answer.result || !("letters" in answer.result)) return [];
    return answer.result.letters.filter(({ error }) => error.includes("trimmed"));
  }

  #codeOf(release: Release): readonly HandlerDefinition[] {
    const code = this.#code.get(release) ?? codeOf(release, this.books.onRun);
    this.#code.set(release, code);
    return code;
  }

  #connect(): Harness {
    const vars = { ...oneRegion, VERSION: this.#metadata };
    const nodes = new ScriptedNodes(this.app.cluster);
    nodes.world.schemas = () => schemaVersionsOf(declarations());
    return new Harness(vars, nodes);
  }
}

export const logPath = (log: string): string => `logs/${encodeURIComponent(log)}`;

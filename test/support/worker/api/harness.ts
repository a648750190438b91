import { Hono } from "hono";
import { createWholeApp, mountableApp, type ServerOptions } from "../../../../src/entry/timberline.ts";
import type { Command } from "../../../../src/log/types.ts";
import type { Env } from "../../../../src/protocol/platform/env.ts";
import { type NodeOptions, nodeOptionsFrom } from "../../../../src/protocol/platform/node-options.ts";
import type { Answer, Request as NodeRequest } from "../../../../src/protocol/transport/requests.ts";
import { toIndex } from "../../../../src/raft/types.ts";
import { bootstrap } from "../../../../src/routing/bootstrap.ts";
import { createApi } from "../../../../src/routing/context.ts";
import { firstShard } from "../../../../src/routing/shard.ts";
import type { AppEnv } from "../../../../src/worker/http/request-context.ts";
import { ScriptedCluster } from "../../../simulation/scripted/cluster.ts";
import { ScriptedNodes } from "../../../simulation/scripted/nodes.ts";
import { expectDocumented } from "./documented-problems.ts";

/** What a test sets of the environment. */
export type Vars = Partial<Omit<Env, "TIMBERLINE_NODES">>;

/** A request, and where it entered the platform. */
type Init = Omit<RequestInit, "cf"> & { readonly cf?: unknown };

/** An answer, its body read. */
export interface Answered {
  readonly status: number;
  readonly headers: Headers;
  readonly text: string;
  /** The body as JSON; undefined where it is none. */
  // biome-ignore lint/suspicious/noExplicitAny: tests look into whatever came back
  readonly json: any;
}

/** A local cluster with one node in each shard, for tests that make many shards and crash none. */
export const oneRegion = { TIMBERLINE_LOCAL: "on", TIMBERLINE_REGIONS: "wnam" };

/** Nodes with the options of a deployment, which the Worker has yet to set up. */
export function newNodes(options: Partial<NodeOptions> = {}): ScriptedNodes {
  return new ScriptedNodes(
    new ScriptedCluster({ regions: [], options: { ...nodeOptionsFrom({}), ...options } }),
  );
}

/** One isolate of the real Worker, in front of a `ScriptedCluster`. */
export class Harness {
  readonly nodes: ScriptedNodes;
  readonly cluster: ScriptedCluster;
  /** The length of each sleep that this isolate has begun, in milliseconds. */
  readonly slept: number[] = [];
  /** The runtime's context of each request. */
  execution: ExecutionContext | undefined;
  /** Where the API is reached. */
  #root = "http://timberline.localhost";
  #prefix = "";
  readonly #onSleep: (() => void)[] = [];
  readonly #vars: Vars;
  #app: Pick<Hono<AppEnv>, "fetch" | "request" | "routes">;

  constructor(vars: Vars = { TIMBERLINE_LOCAL: "on" }, nodes = newNodes()) {
    // Node 1 is in the west, as in a local cluster.
    this.#vars = { TIMBERLINE_REGIONS: "wnam,enam,weur", ...vars };
    this.nodes = nodes;
    this.cluster = nodes.cluster;
    const api = createApi({
      ...nodes.world,
      sleep: (ms, signal) => {
        this.slept.push(ms);
        for (const run of this.#onSleep.splice(0)) run();
        return nodes.world.sleep(ms, signal);
      },
    });
    this.#app = createWholeApp(api);
  }

  /** The simulated time since the cluster was made. */
  get elapsedMs(): number {
    return Math.floor(this.cluster.world.scheduler.now);
  }

  /** What the router has, middleware included. */
  get routes(): readonly { readonly method: string; readonly path: string }[] {
    return this.#app.routes;
  }

  /** Calls `run` when this isolate next begins to sleep, as it does before it tries again. */
  onNextSleep(run: () => void): void {
    this.#onSleep.push(run);
  }

  /** Another isolate: it sees the same nodes and remembers nothing. */
  sibling(): Harness {
    return new Harness(this.#vars, this.nodes);
  }

  /** The same isolate after a deployment has changed these variables. */
  deployed(vars: Vars): Harness {
    const other = new Harness({ ...this.#vars, ...vars }, this.nodes);
    other.#app = this.#app;
    other.execution = this.execution;
    return other;
  }

  /** Sets the nodes up, as the first request for logs does. This isolate learns nothing of them. */
  bootstrap(): Promise<void> {
    return bootstrap(this.nodes, firstShard(this.#vars as Env), 10_000);
  }

  /** The same as a part of another app, below `prefix`. */
  within(prefix: string, options: ServerOptions<Vars> = {}): Harness {
    const other = this.sibling();
    other.#prefix = prefix;
    other.#app = new Hono<AppEnv>().route(prefix, mountableApp(other.#app, options));
    return other;
  }

  /** The same, reached elsewhere. */
  at(root: string): Harness {
    const other = this.sibling();
    other.#root = root;
    return other;
  }

  /** Throws if the answer has no `Cache-Control`, because Cloudflare's cache would then keep it for hours. */
  async request(method: string, path: string, init: Init = {}): Promise<Response> {
    const { cf, ...rest } = init;
    const request = new Request(`${this.#root}${path}`, { method, ...rest });
    if (cf !== undefined) Object.defineProperty(request, "cf", { value: cf });
    const env = { ...this.#vars };
    const response = await this.#app.request(request, undefined, env, this.execution);
    const isOwn = response.status !== 101 && path.startsWith(this.#prefix);
    if (isOwn && !response.headers.has("Cache-Control"))
      throw new Error(`the answer to ${method} ${path} has no Cache-Control`);
    return response;
  }

  async send(method: string, path: string, init: Init = {}): Promise<Answered> {
    const response = await this.request(method, path, init);
    const text = await response.text();
    const isJson = /json$/.test(response.headers.get("Content-Type") ?? "");
    const json = isJson && !text.startsWith("\n") && text !== "" ? parsed(text) : undefined;
    await expectDocumented(method, path, Object(json).type);
    return { status: response.status, headers: response.headers, text, json };
  }

  append(log: string, body: BodyInit, headers: Record<string, string> = {}, query = ""): Promise<Answered> {
    const init = { body, headers: { "Content-Type": "application/json", ...headers }, duplex: "half" };
    return this.send("POST", `/v1/logs/${encodeURIComponent(log)}/records${query}`, init as RequestInit);
  }

  appendRecords(log: string, ...records: readonly unknown[]): Promise<Answered> {
    return this.append(log, JSON.stringify({ records }));
  }

  /** What only another API asks for, at the leader of `main`. */
  async command(command: Command): Promise<Answer> {
    const options = { timeoutMs: 1_000, mayForward: true, knownIndex: toIndex(0) };
    const node = { shard: "main", id: this.cluster.leader() ?? 1, region: "wnam" };
    return (await this.nodes.ask(node, { kind: "command", command }, options)).answer;
  }

  /** A request with a JSON body. */
  sendJson(method: string, path: string, value: unknown, headers: Record<string, string> = {}) {
    const init = { body: JSON.stringify(value), headers: { "Content-Type": "application/json", ...headers } };
    return this.send(method, path, init);
  }

  read(log: string, query = "", accept = "application/json"): Promise<Answered> {
    return this.send("GET", `/v1/logs/${encodeURIComponent(log)}/records${query}`, {
      headers: { Accept: accept },
    });
  }
}

function parsed(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

/** A harness with one empty log. */
export async function withLog(log = "a"): Promise<Harness> {
  const harness = new Harness();
  await harness.send("PUT", `/v1/logs/${encodeURIComponent(log)}`);
  return harness;
}

/** The same request, but a node answers it at once even if its page is empty. */
export function withoutWait<R extends NodeRequest>(request: R): R {
  const isPage = request.kind === "query" && request.query.kind === "page";
  return isPage ? { ...request, query: { ...request.query, waitMs: 0 } } : request;
}

/** The shape of a problem, for `toMatchObject`. */
export function problem(status: number, name: string, members: Record<string, unknown> = {}) {
  return { status, json: { type: `/problems/${name}`, status, ...members } };
}

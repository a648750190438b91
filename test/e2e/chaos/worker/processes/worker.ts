/**
 * The production Worker for `--processes`. workerd ignores location hints, and puts an object into the
 * process that asks for it first. So each call goes to the object's own process, and only that one asks.
 */

import type { NodeEnv } from "../../../../../src/node/node-object.ts";
import type { Env } from "../../../../../src/protocol/platform/env.ts";
import worker, { TimberlineNode as Node, TimberlineRunner as Runner } from "../../../../../src/worker.ts";
import { declareHandlers, type RunnerBindings } from "../handlers.ts";

declareHandlers();

type Binding = "TIMBERLINE_NODES" | "TIMBERLINE_RUNNERS";
type Bindings = Record<Binding, DurableObjectNamespace> & {
  /** Differs for each start of a process. */
  readonly INSTANCE: string;
  readonly [process: `PROCESS_${string}`]: Fetcher;
};
type Target = readonly [binding: Binding, name: string, url: string];

const instancePath = "/chaos/instance";
const TARGET = "Chaos-Target";
const THROWN = "Chaos-Thrown";

/** Node N lives in process N, and all other objects in process 0. */
function stubOf(env: Bindings, binding: Binding, name: string) {
  const place = binding === "TIMBERLINE_NODES" ? (/\/([1-3])$/.exec(name)?.[1] ?? 0) : 0;
  const fetch = async (url: string, init?: RequestInit): Promise<Response> => {
    const request = new Request(url, init);
    request.headers.set(TARGET, JSON.stringify([binding, name, request.url]));
    const response = await (env[`PROCESS_${place}`] as Fetcher).fetch(request);
    if (response.headers.has(THROWN)) throw Object.assign(new Error(), await response.json());
    return response;
  };
  return { id: env[binding].idFromName(name), fetch };
}

function placed<T extends Bindings>(env: T): T {
  const namespace = (binding: Binding) => ({
    idFromName: (name: string) => env[binding].idFromName(name),
    get: ({ name = "" }: DurableObjectId) => stubOf(env, binding, name),
  });
  return {
    ...env,
    TIMBERLINE_NODES: namespace("TIMBERLINE_NODES"),
    TIMBERLINE_RUNNERS: namespace("TIMBERLINE_RUNNERS"),
  };
}

async function deliver(request: Request, env: Bindings, [binding, name, url]: Target): Promise<Response> {
  const { method, headers, signal } = request;
  const body = request.body && (await request.arrayBuffer());
  return env[binding]
    .getByName(name)
    .fetch(url, { method, headers, body, signal })
    .catch((error: Error) =>
      Response.json({ ...error, message: error.message }, { headers: { [THROWN]: "1" } }),
    );
}

/** A production node that can tell which process it runs in. */
export class TimberlineNode extends Node {
  readonly #instance: string;

  constructor(ctx: DurableObjectState, env: NodeEnv & Bindings) {
    super(ctx, placed(env));
    this.#instance = env.INSTANCE;
  }

  override async fetch(request: Request): Promise<Response> {
    return request.url.endsWith(instancePath) ? new Response(this.#instance) : super.fetch(request);
  }
}

/** The production runner, which a handler can crash. */
export class TimberlineRunner extends Runner {
  constructor(ctx: DurableObjectState, env: Env & Bindings) {
    const bindings: RunnerBindings = { crash: () => ctx.abort("a crash was asked for") };
    super(ctx, { ...placed(env), ...bindings });
  }
}

/** `GET /chaos/instance?node=N` asks a node for its process, on the path that all calls take. */
export default {
  async fetch(request: Request, env: Env & Bindings): Promise<Response> {
    const target = request.headers.get(TARGET);
    if (target !== null) return deliver(request, env, JSON.parse(target));
    const { origin, pathname, searchParams } = new URL(request.url);
    if (pathname !== instancePath) return worker.fetch(request, placed(env));
    return stubOf(env, "TIMBERLINE_NODES", `main/${searchParams.get("node")}`).fetch(origin + pathname);
  },
};

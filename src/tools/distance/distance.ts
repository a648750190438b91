/**
 * Simulates the distance between regions on one machine. It wraps a Worker and its objects, adds realistic
 * latency to their RPCs and sockets, and can make regions fail. It sits outside the strict runtime, and is
 * never deployed. See docs/guides/local.md.
 */
import type { DurableObject, WorkerEntrypoint } from "cloudflare:workers";
import { isRegion, locations, regions } from "../../protocol/platform/regions.ts";
import { internalOriginOf, internalPathOf } from "../../protocol/transport/boundary.ts";
import { nodePaths } from "../../protocol/transport/rpcs.ts";
import type { Status } from "../../protocol/transport/status.ts";
import { overlay } from "../strict/account.ts";
import { mayControl } from "../strict/rules.ts";
import { DELAY_HEADER, type Endpoint, fetchOverPaths, network, Path } from "./network.ts";
import { DISTANCE_PATH, ISOLATE_HEADER, REGION_HEADER, regionFaults } from "./protocol.ts";
import { sharedWait, type Wait, waitWithOwnTimer } from "./timers.ts";

interface Env {
  readonly TIMBERLINE_REGIONS: string;
  readonly TIMBERLINE_ADMIN_TOKEN?: string;
}

interface Program {
  fetch(request: Request, env: Env, ctx: ExecutionContext): Response | Promise<Response>;
}

interface ObjectEndpoint extends Endpoint {
  /** Whether this object has answered a request for its status. */
  hasReported?: true;
  /** Restarts this object through another request's bindings. */
  restart?: (env: Env) => Promise<Response>;
}

const objects = new Map<string, ObjectEndpoint>();

function endpointOf(id: DurableObjectId): ObjectEndpoint {
  const end = objects.get(String(id)) ?? { region: "", isObject: true };
  objects.set(String(id), end);
  return end;
}

/** Wraps the Durable Object bindings, so that their RPCs travel the simulated network from `here`. */
function seenFrom(here: Endpoint, env: Env, wait = waitWithOwnTimer): Env {
  const distant = (name: string, namespace: DurableObjectNamespace): DurableObjectNamespace => {
    const get: DurableObjectNamespace["get"] = (id, options) => {
      const end = endpointOf(id);
      // As on Cloudflare, an object stays where its first hint has put it.
      end.region ||= options?.locationHint ?? "";
      end.restart ??= async (other) =>
        Reflect.get(other, name)
          .get(id, { retry: { maxRetries: 0 } })
          .fetch(internalOriginOf(id) + RESTART_PATH, { method: "POST" });
      const stub = namespace.get(id, options);
      const there = new Path(here, end, wait);
      const back = new Path(end, here, wait);
      const fetch = (input: RequestInfo, init?: RequestInit) =>
        fetchOverPaths(stub, new Request(input, init), there, back);
      return overlay(stub, { fetch });
    };
    // The strict runtime recognizes a namespace by its constructor.
    const replaced = { get, constructor: namespace.constructor };
    return overlay(namespace, replaced);
  };
  const namespaces = Object.entries(env).filter(
    ([, one]) => one?.constructor?.name === "DurableObjectNamespace",
  );
  return { ...env, ...Object.fromEntries(namespaces.map(([name, one]) => [name, distant(name, one)])) };
}

const RESTART_PATH = "/distance/restart";

let isRestarting = false;

/**
 * Restarts one object at a time, even across requests. If two objects abort in the same turn, and each has a
 * call to the other in flight, workerd itself crashes with "Promise callback destroyed itself".
 */
async function restartRegion(region: string, env: Env): Promise<void> {
  while (isRestarting) await waitWithOwnTimer(1);
  isRestarting = true;
  // Each object dies before it can answer.
  for (const end of [...objects.values()])
    if (end.region === region) await end.restart?.(env).catch(() => undefined);
  isRestarting = false;
}

type ObjectClass = new (
  ctx: DurableObjectState,
  env: Env,
) => DurableObject<Env> & { fetch(request: Request): Promise<Response> };

/** Wraps a Durable Object class, so that each object runs in the region of its location hint. */
export function distantObject(Near: ObjectClass): ObjectClass {
  return class extends Near {
    readonly #wait: Wait;
    /** Undefined until the first RPC arrives, and null if starts took no time then. */
    #started: Promise<void> | null | undefined;

    constructor(ctx: DurableObjectState, env: Env) {
      const wait = sharedWait();
      super(ctx, seenFrom(endpointOf(ctx.id), env, wait));
      this.#wait = wait;
    }

    override async fetch(request: Request): Promise<Response> {
      const path = internalPathOf(request, internalOriginOf(this.ctx.id));
      if (path === RESTART_PATH) this.ctx.abort("a crash was asked for");
      const delayMs = Number(request.headers.get(DELAY_HEADER));
      if (delayMs > 0) await this.#wait(delayMs);
      if (this.#started === undefined)
        this.#started = network.startMs > 0 ? this.#wait(network.startMs) : null;
      if (this.#started !== null) await this.#started;
      const response = await super.fetch(request);
      return path === nodePaths.status ? placeByStatus(endpointOf(this.ctx.id), response) : response;
    }
  };
}

/**
 * Puts a node from an earlier run back into its region. Its first hint in this run comes from
 * `TIMBERLINE_REGIONS`, which may have changed. A local cluster asks for the status when it starts.
 */
async function placeByStatus(end: ObjectEndpoint, response: Response): Promise<Response> {
  if (end.hasReported || !response.ok) return response;
  end.hasReported = true;
  const status = await response.json<Status | null>();
  end.region = status?.identity.region ?? end.region;
  return Response.json(status);
}

let chosenRegion: string | undefined;

/** The region of requests that don't specify one. */
const defaultRegion = ({ TIMBERLINE_REGIONS }: Env): string =>
  chosenRegion ?? TIMBERLINE_REGIONS.split(",")[0]?.trim() ?? "";

type CacheClass = new (ctx: ExecutionContext, env: Env) => WorkerEntrypoint<Env>;

/** Wraps the cached entrypoint. There is a single cache, in the default region. */
export function distantCache(Near: CacheClass): CacheClass {
  return class extends Near {
    constructor(ctx: ExecutionContext, env: Env) {
      super(ctx, seenFrom({ region: defaultRegion(env), isObject: false }, env));
    }
  };
}

/** Wraps a Worker so that it runs in each client's region, and adds the control routes. */
export function distantWorker(program: Program): Program {
  return {
    ...program,
    fetch(request, env, ctx) {
      if (new URL(request.url).pathname.startsWith(DISTANCE_PATH)) {
        const answer = control(request, env);
        // A restart must finish even if its client leaves, because the next one waits for it.
        ctx.waitUntil(answer);
        return answer;
      }
      const region = request.headers.get(REGION_HEADER) ?? defaultRegion(env);
      if (!isRegion(region)) return expected(regions);
      const { latitude, longitude } = locations[region];
      const cf = { latitude: String(latitude), longitude: String(longitude) };
      const placed = new Request(request, { cf, signal: request.signal });
      return program.fetch(placed, seenFrom({ region, isObject: false }, env), ctx);
    },
  };
}

/** Beyond this many isolates, the least recently used one is evicted. The reference application has 50. */
const ISOLATES_MAX = 64;

/**
 * Simulates several isolates of a Worker, each with its own module state. `start` evaluates the module again.
 * `first` serves the requests that specify neither a region nor an isolate.
 */
export function multiIsolateWorker(first: Program, start: () => Program): Program {
  const isolates = new Map<string, Program>();
  return {
    ...first,
    fetch(request, env, ctx) {
      const key = [REGION_HEADER, ISOLATE_HEADER].map((name) => request.headers.get(name)).join("/");
      const isolate = key === "/" ? first : (isolates.get(key) ?? start());
      isolates.delete(key);
      isolates.set(key, isolate);
      const [oldest = ""] = isolates.keys();
      if (isolates.size > ISOLATES_MAX) isolates.delete(oldest);
      return isolate.fetch(request, env, ctx);
    },
  };
}

const expected = (choices: readonly string[]): Response =>
  new Response(`Expected ${choices.join(" or ")}.\n`, { status: 400 });

/** Serves the control routes. Each successful answer has the state of the network. */
async function control(request: Request, env: Env): Promise<Response> {
  const body = (await request.text()).trim();
  if (!mayControl(request, env))
    return new Response(
      "Browsers can't use this route. If the cluster requires tokens, send the admin token.\n",
      {
        status: 403,
      },
    );
  const [route, region = ""] = new URL(request.url).pathname.slice(DISTANCE_PATH.length).split("/");
  if ((route === "faults" || route === "restart") && !isRegion(region)) return expected(regions);
  const refusal = await change(`${request.method} ${route}`, region, body, env);
  const state = { ...network, faults: Object.fromEntries(network.faults), client: defaultRegion(env) };
  return refusal ?? Response.json(state);
}

/** Returns a refusal, or null if the change is made. */
async function change(route: string, region: string, body: string, env: Env): Promise<Response | null> {
  const factor = Number.parseFloat(body);
  switch (route) {
    case "GET ":
      return null;
    case "PUT faults": {
      const fault = regionFaults.find((one) => one === body);
      if (fault === undefined) return expected(regionFaults);
      network.faults.set(region, fault);
      return null;
    }
    case "DELETE faults":
      network.faults.delete(region);
      return null;
    case "POST restart":
      await restartRegion(region, env);
      return null;
    case "PUT client":
      if (!isRegion(body)) return expected(regions);
      chosenRegion = body;
      return null;
    case "PUT direct-sockets":
      network.hasDirectSockets = true;
      return null;
    case "PUT jitter":
      if (!(factor >= 1 && factor <= 3)) return expected(["a number from 1 to 3"]);
      network.jitter = factor;
      return null;
    case "PUT start":
    case "PUT delay":
      if (!(Number(body) >= 0 && Number(body) <= 10_000)) return expected(["a number from 0 to 10000"]);
      network[route === "PUT start" ? "startMs" : "delayMs"] = Number(body);
      return null;
    case "PUT scale":
      if (!(factor >= 0 && factor <= 3)) return expected(["a number from 0 to 3"]);
      network.scale = factor;
      return null;
    default:
      return new Response(null, { status: 404 });
  }
}

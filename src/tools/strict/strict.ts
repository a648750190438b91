/**
 * The strict runtime: it wraps a Worker and its objects in workerd, and enforces what Cloudflare enforces. It
 * is never deployed. See docs/development/strict-runtime.md.
 */
import { WorkerEntrypoint } from "cloudflare:workers";
import { account, overlay } from "./account.ts";
import { SimulatedCache } from "./cache.ts";
import { IoContext, watchGlobals } from "./io-context.ts";
import { CONTROL_PATH, type Conditions, limits, mayControl, type Rule } from "./rules.ts";

export { strictObject } from "./object.ts";

interface Program<E> {
  fetch(request: Request, env: E, ctx: ExecutionContext): Response | Promise<Response>;
  scheduled?(controller: ScheduledController, env: E, ctx: ExecutionContext): Promise<void>;
}

watchGlobals();

/**
 * Wraps a Worker, so that it runs under the platform's rules, and adds the control routes. Handlers other
 * than `fetch` and `scheduled` stay as they are. `program` is an object: a class that extends
 * `WorkerEntrypoint` can't be wrapped.
 *
 * @example
 * ```ts
 * export default strictWorker(worker.default, { plan: "free" });
 * ```
 */
export function strictWorker<E extends object>(
  program: Program<E>,
  conditions: Conditions,
): Required<Program<E>> {
  account.conditions = conditions;
  return {
    ...program,
    fetch(request, env, ctx) {
      if (new URL(request.url).pathname.startsWith(CONTROL_PATH)) return control(request, env);
      return refusalOf(request) ?? invoke(env, (strict) => program.fetch(request, strict, ctx));
    },
    scheduled: async (controller, env, ctx) =>
      invoke(env, (strict) => program.scheduled?.(controller, strict, ctx)),
  };
}

/** An entrypoint with a cache in front of it. */
interface Cached {
  fetch(request: Request): Promise<Response>;
  purge(tag: string): Promise<void>;
}

type CachedClass<E> = new (ctx: ExecutionContext, env: E) => Cached;

/**
 * Wraps the cached entrypoint in the platform's rules, behind a simulation of Cloudflare's cache.
 *
 * @example
 * ```ts
 * export const TimberlineCache = strictCache(worker.TimberlineCache);
 * ```
 */
export function strictCache<E extends object>(Program: CachedClass<E>): CachedClass<E> {
  const cache = new SimulatedCache(() => Date.now());
  return class extends WorkerEntrypoint<E> {
    override fetch(request: Request): Promise<Response> {
      // Cloudflare bills a request whether or not the cache has its answer.
      const answer = invoke(this.env, (env) =>
        cache.fetch(request, () => new Program(this.ctx, env).fetch(request)),
      );
      // Other requests may be waiting for this response, so finish it even if its own caller disconnects.
      this.ctx.waitUntil(answer);
      // workerd cancels a request that only waits on another request's promise. A pending timer prevents
      // that.
      const timer = setInterval(() => {}, 60_000);
      return answer.finally(() => clearInterval(timer));
    }

    purge(tag: string): Promise<void> {
      return invoke(this.env, (env) => new Program(overlay(this.ctx, { cache }), env).purge(tag));
    }
  };
}

function invoke<E extends object, T>(env: E, run: (env: E) => T): T {
  account.used.workerRequests += 1;
  const io = new IoContext(env, null);
  return io.enter(0, () => run(io.env));
}

/** Cloudflare's own answer, if the request does not reach the Worker. */
function refusalOf({ url, headers }: Request): Response | null {
  const refuse = (rule: Rule, status: number) => new Response(account.refuse(rule).message, { status });
  if (url.length > limits.urlBytes) return refuse("urlBytes", 414);
  if ([...headers].join().length > limits.headerBytes) return refuse("headerBytes", 431);
  if (Number(headers.get("Content-Length")) > limits.bodyBytes) return refuse("bodyBytes", 413);
  return account.isSpent("workerRequests") ? refuse("workerRequests", 429) : null;
}

/** Serves the control routes that `tools/local/requests.ts` calls. Each successful answer has the usage. */
async function control(request: Request, env: object): Promise<Response> {
  const body = await request.text();
  if (!mayControl(request, env)) return new Response(null, { status: 403 });
  const objects = [...account.placements.values()];
  switch (`${request.method} ${new URL(request.url).pathname.slice(CONTROL_PATH.length)}`) {
    case "GET usage":
      break;
    case "DELETE usage":
      account.beginDay();
      break;
    case "PUT conditions":
      account.conditions = JSON.parse(body);
      break;
    case "POST update":
      account.updatedAt = new Date().toISOString();
      for (const [at, object] of objects.entries()) object.updateAt = performance.now() + at * Number(body);
      break;
    case "POST move": {
      const object = objects.find(({ name }) => name === body);
      if (object === undefined) return new Response(null, { status: 404 });
      object.isMoved = true;
      break;
    }
    default:
      return new Response(null, { status: 404 });
  }
  return Response.json(account.usage());
}

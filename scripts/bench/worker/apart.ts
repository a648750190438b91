/**
 * Lets each node have an isolate of its own, as on Cloudflare. workerd has one isolate for each Worker. So
 * each node lives in another Worker, and this module joins their namespaces: see `../cold/isolates.ts`.
 */
import { env } from "cloudflare:workers";

const nodeIn = (name = ""): string => /\/([1-3])$/.exec(name)?.[1] ?? "1";
const namespaceOf = (name?: string): DurableObjectNamespace => Reflect.get(env, `NODES_${nodeIn(name)}`);

const nodes = {
  idFromName: (name: string) => namespaceOf(name).idFromName(name),
  get(id: DurableObjectId, options?: DurableObjectNamespaceGetDurableObjectOptions) {
    const stub = namespaceOf(id.name).get(id, options);
    const roundTripMs = Number(Reflect.get(env, `ROUND_TRIP_MS_${nodeIn(id.name)}`));
    if (roundTripMs === 0) return stub;
    const fetch = async (url: string, init?: RequestInit): Promise<Response> => {
      await scheduler.wait(roundTripMs);
      return stub.fetch(url, init);
    };
    return { id, fetch };
  },
};

/** Binds the joined namespace. It must pass for the Worker's own, or the first request would probe it. */
export function joined(bindings: object, { exports }: ExecutionContext): object {
  Object.assign(exports, { TimberlineNode: nodes, TimberlineRunner: Reflect.get(env, "TIMBERLINE_RUNNERS") });
  return Object.assign(bindings, { TIMBERLINE_NODES: nodes });
}

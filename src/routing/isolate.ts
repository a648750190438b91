import type { Outcome } from "../core/log/outcome.ts";
import type { AppendCommand } from "../core/log/types.ts";
import type { Env } from "../protocol/platform/env.ts";
import {
  askBootstrapRecord,
  askNode,
  linkTo,
  type NodeLink,
  nodeStatus,
  openSocket,
  prepareNode,
  requestAbort,
  startNode,
} from "../protocol/transport/calls.ts";
import { isFailure } from "../protocol/transport/requests.ts";
import { reportingSlow } from "../protocol/transport/time.ts";
import { createApi } from "./context.ts";
import { assertSameJurisdiction, type NodesEnv, nodesOf, pinJurisdiction } from "./jurisdiction.ts";
import { checkSetup } from "./setup.ts";
import { firstShard } from "./shard.ts";
import type { Nodes, World } from "./world.ts";

/**
 * Nodes that are Durable Objects of this account. `status` and `prepare` also throw the problem
 * `misconfigured`, so that no bootstrap makes the cluster a second time in another jurisdiction.
 */
export function objectNodes(env: NodesEnv): Nodes {
  const namespace = nodesOf(env);
  return {
    ask(address, request, { mayForward, slow, timeoutMs, knownIndex, endsWithRequest }) {
      const link = linkTo(namespace, address, { after: slow && reportingSlow(slow), endsWithRequest });
      return askNode(link, request, { timeoutMs, knownIndex, forwarded: !mayForward });
    },
    async status(address) {
      const status = await nodeStatus(namespace, address);
      if (status === null) await assertSameJurisdiction(env, address);
      return status;
    },
    async prepare(address, identity) {
      await pinJurisdiction(env, address);
      return prepareNode(namespace, address, identity);
    },
    start: (address) => startNode(namespace, address),
    bootstrapRecord: (address, update) => askBootstrapRecord(namespace, address, update),
    socket: (address, opening, timeoutMs, slow) =>
      openSocket(namespace, address, opening, timeoutMs, reportingSlow(slow)),
    abort: (address, erase) => requestAbort(namespace, address, erase),
  };
}

/** The world around an isolate of the Worker or of an object. */
export const isolate: World = {
  nodes: objectNodes,
  checkSetup,
  now: () => Date.now(),
  random: () => Math.random(),
  sleep: (ms, signal) =>
    new Promise((resolve) => {
      const end = (): void => {
        clearTimeout(timer);
        signal?.removeEventListener("abort", end);
        resolve();
      };
      const timer = setTimeout(end, ms);
      signal?.addEventListener("abort", end);
    }),
};

/**
 * Lets the object with this id append to any log of its cluster. Each append must have a producer, because
 * it may be sent twice. The object stays in its own jurisdiction, whatever the variable says.
 */
export function appendsOfObject({ jurisdiction }: DurableObjectId, bindings: Env, timeoutMs: number) {
  const env = { ...bindings, TIMBERLINE_JURISDICTION: jurisdiction ?? "" };
  const nodes = { ...objectNodes(env), ask: overKeptLinks(nodesOf(env)) };
  const { shards } = createApi(isolate);
  return (command: AppendCommand): Promise<Outcome> => {
    const beganAt = isolate.now();
    const call = { env, nodes, deadline: beganAt + timeoutMs, beganAt, location: null };
    return shards.command(call, firstShard(env), command);
  };
}

/**
 * Two leaders may append to each other's logs in turn. Each new link would make that chain of calls deeper.
 */
function overKeptLinks(namespace: DurableObjectNamespace): Nodes["ask"] {
  const links = new Map<string, NodeLink>();
  return async (address, request, { mayForward, slow, timeoutMs, knownIndex }) => {
    const name = `${address.shard}/${address.id}`;
    const link = links.get(name) ?? linkTo(namespace, address);
    const timed = { ...link, ...(slow && { after: reportingSlow(slow) }) };
    links.set(name, link);
    let isSound = false;
    try {
      const reply = await askNode(timed, request, { timeoutMs, knownIndex, forwarded: !mayForward });
      // A refusal by the platform comes as a failure, and breaks the link too.
      isSound = !isFailure(reply.answer);
      return reply;
    } finally {
      if (!isSound) links.delete(name);
    }
  };
}

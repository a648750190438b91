import {
  abortNode,
  askBootstrapRecord,
  askNode,
  linkTo,
  nodeStatus,
  openSocket,
  prepareNode,
  startNode,
} from "../protocol/transport/calls.ts";
import { reportingSlow } from "../protocol/transport/time.ts";
import { assertSameJurisdiction, type NodesEnv, nodesOf, pinJurisdiction } from "./jurisdiction.ts";
import type { Nodes, World } from "./world.ts";

/**
 * Nodes that are Durable Objects of this account. `status` and `prepare` also throw the problem `misconfigured`, so that no
 * bootstrap makes the cluster a second time in another jurisdiction.
 */
export function objectNodes(env: NodesEnv): Nodes {
  const namespace = nodesOf(env);
  return {
    ask: (address, request, { mayForward, slow, ...options }) =>
      askNode(linkTo(namespace, address, slow && reportingSlow(slow)), request, {
        ...options,
        forwarded: !mayForward,
      }),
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
    abort: (address, erase) => abortNode(namespace, address, erase),
  };
}

/** The world around an isolate of the Worker or of an object. */
export const isolate: World = {
  nodes: objectNodes,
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

import type { Env } from "../http/env.ts";
import {
  abortNode,
  askNode,
  linkTo,
  nodeStatus,
  openSocket,
  prepareNode,
  startNode,
  tellDeletion,
} from "../transport/calls.ts";
import { type Api, createApi } from "./visit.ts";
import type { Call, Nodes, World } from "./world.ts";

/** Nodes that are Durable Objects of this account. */
export function objectNodes(namespace: DurableObjectNamespace): Nodes {
  return {
    ask: (address, request, { mayHandOn, ...options }) =>
      askNode(linkTo(namespace, address), request, { ...options, forwarded: !mayHandOn }),
    status: (address) => nodeStatus(namespace, address),
    prepare: (address, identity) => prepareNode(namespace, address, identity),
    start: (address) => startNode(namespace, address),
    tellDeletion: (address, deletion) => tellDeletion(namespace, address, deletion),
    socket: (address, opening, timeoutMs) => openSocket(namespace, address, opening, timeoutMs),
    abort: (address) => abortNode(namespace, address),
  };
}

/** The world around an isolate of the Worker or of an object. */
export const isolate: World = {
  nodes: (env) => objectNodes(env.NODES),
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

/** How long a command or a query of an object may take, ms. */
const requestTimeoutMs = 10_000;

/** The API for an object that asks clusters itself. `begin` starts a call. */
export function ownCalls(env: Env): { readonly api: Api; readonly begin: () => Call } {
  const nodes = isolate.nodes(env);
  const begin = (): Call => {
    const beganAt = isolate.now();
    return { env, nodes, deadline: beganAt + requestTimeoutMs, beganAt, place: null };
  };
  return { api: createApi(isolate), begin };
}

// Routes the requests that any member can serve: reads, the question of who leads, and WebSockets. They
// change no log, so they can be retried and hedged freely.

import { clusterNameOf } from "../log/slot.ts";
import type { AnswerOf, DoneAnswer } from "../protocol/transport/answers.ts";
import { UnusableStorageError } from "../protocol/transport/classes.ts";
import type { FailureReason } from "../protocol/transport/failures.ts";
import { failureRules } from "../protocol/transport/failures.ts";
import type { NodeAddress, QueryRequest } from "../protocol/transport/requests.ts";
import { TransportError } from "../protocol/transport/transport-error.ts";
import type { NodeId } from "../raft/types.ts";
import { type Attempts, accountLimitProblem, failureProblem, isFinalFailure } from "./attempts.ts";
import { HedgedRpcs, hedgeMsOf } from "./hedging.ts";
import { type NodeRpcs, waitMsOf } from "./node-rpcs.ts";
import { prestart } from "./prestart.ts";
import { beforeRetry } from "./recovery.ts";

/** An answer, and the node that gave it. */
interface Answered<A> {
  readonly answer: A;
  readonly node: NodeAddress;
}

/** How long a hedge waits before it asks the only node that answers again: two election timeouts. */
const QUIET_HEDGE_DELAYS = 10;

/**
 * Asks the nearest node, and the next one as soon as an RPC fails or is slow. The first success wins. Throws
 * the problem of the last failure, such as `no-leader`, `moved` or `too-many-requests`.
 */
export async function askAnyNode<R extends QueryRequest | { readonly kind: "leader" }>(
  rpcs: NodeRpcs,
  attempts: Attempts,
  build: () => R,
): Promise<Answered<DoneAnswer<R>>> {
  const hedged = new HedgedRpcs<Answered<AnswerOf<R>>>();
  const { world } = rpcs.state;
  let { present } = rpcs;
  let order = readOrder(rpcs);
  let at = 0;
  // Set as soon as any RPC succeeds. The loop may be backing off then, after the failure of another RPC.
  let isServed = false;
  // Set when a node is at a limit or the archive is down. Retries would only add load then, so each node is
  // asked just once.
  let isLastRound = false;
  // The reason to note for a lost answer. These requests change no log, so they must never end as
  // `outcome-unknown`.
  let ifLost: FailureReason = "timeout";
  // Until this time, only the end of an RPC in flight leads to another RPC.
  let quietUntil = 0;

  const nextIdleNode = (): NodeAddress | null => {
    const end = isLastRound ? order.length : at + order.length;
    while (at < end) {
      const node = order[at++ % order.length];
      if (node !== undefined && !hedged.has(node)) return node;
    }
    return null;
  };
  const start = (node: NodeAddress): void => {
    const request = build();
    if (request.kind === "leader") ifLost = "not-leader";
    // After the deadline `attemptMs` throws, but an RPC that is in flight may still bring an answer.
    if (attempts.leftMs() <= 0 && hedged.size > 0) return;
    const ms = attempts.attemptMs(node, true, waitMsOf(request));
    const isHedge = hedged.size > 0 || attempts.isHedge;
    hedged.start(node, async (onSlow) => {
      const answer = await rpcs.ask({ node, mayForward: true }, request, ms, onSlow, isHedge);
      if (answer.kind !== "failure" && !isServed) {
        isServed = true;
        attempts.interrupt();
      }
      return { node, answer };
    });
  };

  for (;;) {
    if (rpcs.present !== present) {
      present = rpcs.present;
      order = readOrder(rpcs);
      at = 0;
    }
    const next = hedged.hasResult || world.now() < quietUntil ? null : nextIdleNode();
    if (next !== null) start(next);
    if (hedged.size === 0 && !hedged.hasResult) throw attempts.problem();
    const event = await hedged.next();
    if (event === "slow") continue;
    const { answer, node } = event;
    if (answer.kind !== "failure") return { answer, node };
    const { reason, limit } = answer;
    if (reason === "moved") throw failureProblem("moved", present.name);
    attempts.note(reason === "outcome-unknown" || reason === "timeout" ? ifLost : reason, limit);
    // Another request may have learned of newer members meanwhile.
    const hasNewMembers = rpcs.present !== present;
    isLastRound = isFinalFailure(answer) || failureRules[reason].retry === "writes";
    const willRetry = !isLastRound || hasNewMembers || at < order.length;
    if (willRetry && !isServed) await beforeRetry(rpcs, attempts, hasNewMembers);
    // Suppose that two of three regions hang. The third node answers at once that it knows no leader, and
    // can't elect one alone. Asking it again and again gains nothing until one of the others answers.
    const isAlone = attempts.isHedge && !hasNewMembers && hedged.size >= Math.max(2, order.length - 1);
    quietUntil = isAlone ? world.now() + QUIET_HEDGE_DELAYS * hedgeMsOf(rpcs.scope.env) : 0;
  }
}

/**
 * The order in which a read tries the nodes. The preferred node comes first, then the nearest. Sick and
 * silent nodes come last.
 */
export function readOrder(rpcs: NodeRpcs): readonly NodeAddress[] {
  const rank = ({ id }: NodeAddress): number => (id === rpcs.scope.preferred ? 0 : 1);
  return rpcs.state.silent.last(rpcs.nearestFirst().toSorted((a, b) => rank(a) - rank(b)));
}

/**
 * Opens a WebSocket to the first node that accepts it. This hedges like `askAnyNode`, but asks each node only
 * once. If a slower node accepts too, its socket is closed.
 */
export async function openSocketToAnyNode(
  rpcs: NodeRpcs,
  opening: string,
  isSession: boolean,
): Promise<Response> {
  const { scope, shard } = rpcs;
  const { silent, world } = rpcs.state;
  const hedged = new HedgedRpcs<Response | null>();
  let isFull = false;
  let isOpen = false;
  const open = async (node: NodeAddress, timeoutMs: number, onSlow: () => void): Promise<Response | null> => {
    const slow = silent.watch(node, {
      hedgeMs: hedgeMsOf(scope.env),
      waitMs: 0,
      now: () => world.now(),
      onSlow: rpcs.whenSlow(onSlow),
    });
    const response = await scope.nodes
      .socket(node, opening, timeoutMs, slow)
      .catch((error) => nullIfLost(rpcs, node, error));
    if (response !== null) silent.answered(node, null);
    if (isOpen) {
      response?.webSocket?.accept();
      response?.webSocket?.close(1000);
    }
    isOpen ||= response?.status === 101;
    return response;
  };
  rpcs.probeSilent();
  const asked = new Set<NodeId>();
  for (;;) {
    const leftMs = scope.deadline - world.now();
    const node = leftMs > 0 ? socketOrder(rpcs).find(({ id }) => !asked.has(id)) : undefined;
    if (node !== undefined) {
      // A session begins with an append or a linearizable read. Other sockets need only their own node.
      if (isSession) prestart(rpcs, () => node);
      asked.add(node.id);
      hedged.start(node, (onSlow) => open(node, leftMs, onSlow));
    }
    if (hedged.size === 0 && !hedged.hasResult)
      throw failureProblem(isFull ? "too-many-readers" : "not-leader", clusterNameOf(shard.name));
    const response = await hedged.next();
    if (response === "slow") continue;
    if (response?.status === 101) return response;
    isFull ||= response?.status === 429;
    if (!isFull) await rpcs.discover();
  }
}

function nullIfLost(rpcs: NodeRpcs, node: NodeAddress, error: unknown): null {
  if (error instanceof UnusableStorageError) rpcs.noteUnusable(node, error);
  else if (!(error instanceof TransportError)) throw error;
  else if (error.limit !== undefined) throw accountLimitProblem(error.limit);
  return null;
}

/**
 * The order of `readOrder`, if the client has a location or a preferred node. Otherwise sockets are spread
 * randomly over the followers, which have less to do than the leader.
 */
function socketOrder(rpcs: NodeRpcs): readonly NodeAddress[] {
  const { scope, present, state } = rpcs;
  if (scope.location !== null || scope.preferred !== undefined) return readOrder(rpcs);
  const leader = state.hints.leader(present);
  const others = present.members.filter((member) => member !== leader);
  const first = Math.floor(state.world.random() * others.length);
  return state.silent.last([
    ...others.slice(first),
    ...others.slice(0, first),
    ...(leader === null ? [] : [leader]),
  ]);
}

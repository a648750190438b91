// Routing has three layers, and each retries for one reason only:
//
// - shards.ts picks the shard, and retries when the log turns out to be in another one.
// - `Router` picks the node, and retries when a node does not serve the request. The loop for writes is in
//   to-leader.ts, and those for reads and sockets are in to-any.ts.
// - node-rpcs.ts sends one RPC to one node, and never retries.
//
// throttle.ts decides when each attempt may start, so that failures and overload don't multiply the RPCs.

import type { OutcomeOf } from "../log/outcome.ts";
import type { Command } from "../log/types.ts";
import type { DoneAnswer, ResultOf } from "../protocol/transport/answers.ts";
import type {
  CommandRequest,
  NodeAddress,
  Query,
  QueryAnswer,
  QueryRequest,
  Request,
} from "../protocol/transport/requests.ts";
import type { Status } from "../protocol/transport/status.ts";
import type { NodeId } from "../raft/types.ts";
import { Attempts, failureProblem } from "./attempts.ts";
import { SilentNodes } from "./hedging.ts";
import { LeaderHints } from "./leader-hints.ts";
import type { MembershipCache } from "./membership-cache.ts";
import { NearestMember } from "./nearest-member.ts";
import { lostAnswer, NodeRpcs, type RoutingState, trafficClassOf } from "./node-rpcs.ts";
import { prestart } from "./prestart.ts";
import { beginStatusCheck, checkStatus } from "./recovery.ts";
import type { Shard } from "./shard.ts";
import type { ShardStatus } from "./shard-status.ts";
import { askAnyNode, openSocketToAnyNode, readOrder } from "./to-any.ts";
import { RequestToLeader, type RoutedRequest } from "./to-leader.ts";
import type { RequestScope, World } from "./world.ts";

/**
 * Sends requests to the nodes of one shard until one answers or the deadline passes. If the log is in another
 * shard, it throws the problem `moved` for `Shards` to handle.
 */
export class Router {
  readonly #state: RoutingState;

  constructor(world: World, membership: MembershipCache) {
    const silent = new SilentNodes();
    const hints = new LeaderHints(silent);
    this.#state = {
      world,
      membership,
      silent,
      hints,
      nearest: new NearestMember(),
      traffic: new Map(),
      usedAt: new Map(),
    };
  }

  /**
   * Sends a command to the leader. Throws the problems `no-leader`, `too-many-requests` and
   * `outcome-unknown`.
   */
  async command<C extends Command>(scope: RequestScope, shard: Shard, command: C): Promise<OutcomeOf<C>> {
    const request: CommandRequest<C> = { kind: "command", command };
    return (await this.toLeader(scope, shard, request)).outcome;
  }

  /**
   * Sends a request to the leader. If the request has several commands, each one's failure is returned among
   * the answers.
   *
   * @throws the problems `no-leader`, `too-many-requests`, `outcome-unknown` and `moved`, and
   *   `not-found` for a leadership transfer
   */
  toLeader<R extends RoutedRequest>(scope: RequestScope, shard: Shard, request: R): Promise<DoneAnswer<R>> {
    return new RequestToLeader(new NodeRpcs(this.#state, scope, shard), request).send();
  }

  /**
   * Asks the nearest node that can answer. `build` creates the request for each attempt. Throws the same
   * problems as `askAnyNode`.
   */
  async query<Q extends Query>(
    scope: RequestScope,
    shard: Shard,
    build: () => QueryRequest<Q>,
  ): Promise<QueryAnswer<ResultOf<Q>> & { readonly node: NodeId }> {
    const { silent } = this.#state;
    const rpcs = new NodeRpcs(this.#state, scope, shard);
    const request = build();
    const attempts = new Attempts(rpcs, trafficClassOf(request));
    const isServableLocally = needsNoLeader(request) && rpcs.present.members.some((one) => !silent.has(one));
    if (!isServableLocally && rpcs.takeStatusCheck()) await beginStatusCheck(rpcs, attempts);
    rpcs.probeSilent();
    if (request.consistency !== "local") prestart(rpcs, () => readOrder(rpcs)[0]);
    try {
      await attempts.admit();
      const { answer, node } = await askAnyNode(rpcs, attempts, build);
      return { ...answer, node: node.id };
    } finally {
      attempts.end();
    }
  }

  /**
   * Opens a WebSocket to the nearest node that accepts it. Throws `no-leader`, `account-limit` and
   * `too-many-requests`.
   */
  socket(scope: RequestScope, shard: Shard, opening: string, isSession: boolean): Promise<Response> {
    return openSocketToAnyNode(new NodeRpcs(this.#state, scope, shard), opening, isSession);
  }

  /**
   * Asks one particular node, once. The node must already exist, because the RPC has no location hint.
   * Throws the node's failure as a problem, or `no-leader` if it does not answer.
   */
  async toNode<R extends Request>(
    scope: RequestScope,
    shard: Shard,
    id: NodeId,
    request: R,
  ): Promise<DoneAnswer<R>> {
    const target = { node: { shard: shard.name, id, region: "" }, mayForward: false };
    const timeoutMs = scope.deadline - this.#state.world.now();
    const answer = await new NodeRpcs(this.#state, scope, shard).ask(target, request, timeoutMs);
    if (answer.kind !== "failure") return answer;
    throw failureProblem(answer === lostAnswer ? "not-leader" : answer.reason, shard.name, answer.limit);
  }

  /** Collects the status of all nodes that answer in time, and passes each to `onStatus` as it arrives. */
  status(
    scope: RequestScope,
    shard: Shard,
    timeoutMs: number,
    onStatus?: (status: Status) => void,
  ): Promise<ShardStatus> {
    return checkStatus(new NodeRpcs(this.#state, scope, shard), timeoutMs, onStatus);
  }

  wake(scope: RequestScope, shard: Shard, node: NodeAddress, waitMs?: number): Promise<boolean> {
    return new NodeRpcs(this.#state, scope, shard).wake(node, waitMs);
  }
}

/** Whether any node can serve a read alone. With a `minIndex`, a lagging node has to ask the leader. */
const needsNoLeader = (request: QueryRequest): boolean =>
  request.consistency === "local" && request.minIndex === 0;

import type { OutcomeOf } from "../core/log/outcome.ts";
import type { Command } from "../core/log/types.ts";
import type { NodeId } from "../core/raft/types.ts";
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
import { Attempts, failureProblem, lostAnswer } from "./attempts.ts";
import { SilentNodes } from "./hedging.ts";
import { LeaderHints } from "./leader-hints.ts";
import type { MembershipCache } from "./membership-cache.ts";
import { NodeCalls, type RoutingState } from "./node-calls.ts";
import { checkStatus } from "./recovery.ts";
import type { Shard } from "./shard.ts";
import type { ShardStatus } from "./shard-status.ts";
import { socketToAny, toAny } from "./to-any.ts";
import { LeaderCall, type RoutedRequest } from "./to-leader.ts";
import type { Call, World } from "./world.ts";

/**
 * Sends requests to the nodes of one shard, until one answers or the time is over. It never goes to another
 * shard: it throws `moved`, and `Shards` does that. Writes try again in to-leader.ts, reads and sockets in
 * to-any.ts.
 */
export class Router {
  readonly #state: RoutingState;

  constructor(world: World, membership: MembershipCache) {
    const silent = new SilentNodes();
    this.#state = { world, membership, silent, hints: new LeaderHints(silent) };
  }

  /**
   * Sends a command to the leader. Throws the problems `no-leader`, `too-many-requests` and
   * `outcome-unknown`.
   */
  async command<C extends Command>(call: Call, shard: Shard, command: C): Promise<OutcomeOf<C>> {
    const request: CommandRequest<C> = { kind: "command", command };
    return (await this.toLeader(call, shard, request)).outcome;
  }

  /**
   * Sends a request to the leader. Throws the problems `no-leader`, `too-many-requests` and
   * `outcome-unknown`, `moved`, and `node-not-found` for a transfer. Of several commands, one that fails has
   * its failure among the answers.
   */
  toLeader<R extends RoutedRequest>(call: Call, shard: Shard, request: R): Promise<DoneAnswer<R>> {
    return new LeaderCall(new NodeCalls(this.#state, call, shard), request).send();
  }

  /** Asks the nearest node that can answer. `build` makes the request of each attempt. Throws as `toAny`. */
  async query<Q extends Query>(
    call: Call,
    shard: Shard,
    build: () => QueryRequest<Q>,
  ): Promise<QueryAnswer<ResultOf<Q>> & { readonly node: NodeId }> {
    const { world, silent } = this.#state;
    const calls = new NodeCalls(this.#state, call, shard);
    const attempts = new Attempts(world, call, shard.name);
    const isServed = needsNoLeader(build()) && calls.present.members.some((one) => !silent.has(one));
    if (!isServed && calls.takeStatusCheck()) await checkStatus(calls, attempts.leftMs() / 2);
    calls.probeSilent();
    const { answer, node } = await toAny(calls, attempts, build);
    return { ...answer, node: node.id };
  }

  /**
   * Opens a WebSocket to the nearest node that accepts it. Throws `no-leader`, `account-limit` and
   * `too-many-requests`.
   */
  socket(call: Call, shard: Shard, opening: string): Promise<Response> {
    return socketToAny(new NodeCalls(this.#state, call, shard), opening);
  }

  /**
   * Asks exactly this node, once. The node is placed already. Throws the problem of its failure, or
   * `no-leader` if it is silent.
   */
  async toNode<R extends Request>(call: Call, shard: Shard, id: NodeId, request: R): Promise<DoneAnswer<R>> {
    const target = { node: { shard: shard.name, id, region: "" }, mayForward: false };
    const timeoutMs = call.deadline - this.#state.world.now();
    const answer = await new NodeCalls(this.#state, call, shard).ask(target, request, timeoutMs);
    if (answer.kind !== "failure") return answer;
    throw failureProblem(answer === lostAnswer ? "not-leader" : answer.reason, shard.name, answer.limit);
  }

  /** The status of all nodes that answer in time. `heard` gets each one at once. */
  status(
    call: Call,
    shard: Shard,
    timeoutMs: number,
    heard?: (status: Status) => void,
  ): Promise<ShardStatus> {
    return checkStatus(new NodeCalls(this.#state, call, shard), timeoutMs, heard);
  }

  wake(call: Call, shard: Shard, node: NodeAddress): Promise<void> {
    return new NodeCalls(this.#state, call, shard).wake(node);
  }
}

/** Whether any node that answers can serve a read. A node that lacks `minIndex` asks the leader. */
const needsNoLeader = (request: QueryRequest): boolean =>
  request.consistency === "local" && request.minIndex === 0;

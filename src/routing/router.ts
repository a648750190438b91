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
import { Attempts, failureProblem, lost } from "./attempts.ts";
import { NodeCalls } from "./node-calls.ts";
import type { Shard } from "./shard.ts";
import { LeaderCall, type LeaderRequest } from "./to-leader.ts";
import type { Call } from "./world.ts";

/** Sends requests to the nodes of one shard until one answers or the time is over. `Shards` finds the shard of a log. */
export class Router extends NodeCalls {
  /** Sends a command to the leader. Throws the problems `no-leader`, `too-many-requests` and `outcome-unknown`. */
  async command<C extends Command>(call: Call, shard: Shard, command: C): Promise<OutcomeOf<C>> {
    const request: CommandRequest<C> = { kind: "command", command };
    return (await this.toLeader(call, shard, request)).outcome;
  }

  /** Asks exactly this node, once. The node is placed already. Throws the problem of its failure, or `no-leader` if it is silent. */
  async toNode<R extends Request>(call: Call, shard: Shard, id: NodeId, request: R): Promise<DoneAnswer<R>> {
    const target = { node: { shard: shard.name, id, region: "" }, mayForward: false };
    const answer = await this.ask(call, shard, target, request, call.deadline - this.world.now());
    if (answer.kind !== "failure") return answer;
    throw failureProblem(answer === lost ? "not-leader" : answer.reason, shard.name, answer.limit);
  }

  /**
   * Sends a request to the leader. Throws the problems `no-leader`, `too-many-requests` and `outcome-unknown`, `moved`, and
   * `node-not-found` for a transfer. Of several commands, one that fails has its failure among the answers.
   */
  toLeader<R extends LeaderRequest>(call: Call, shard: Shard, request: R): Promise<DoneAnswer<R>> {
    return new LeaderCall(this, call, shard, request).send();
  }

  /** Asks the nearest node that can answer. `build` makes the request of each attempt. Throws as `toAny`. */
  async query<Q extends Query>(
    call: Call,
    shard: Shard,
    build: () => QueryRequest<Q>,
  ): Promise<QueryAnswer<ResultOf<Q>> & { readonly node: NodeId }> {
    const attempts = new Attempts(this.world, call, shard.name);
    const isServed =
      needsNoLeader(build()) && this.membership.present(shard).members.some((one) => !this.silent.has(one));
    if (!isServed && this.takeStatusCheck(shard)) await this.status(call, shard, attempts.leftMs() / 2);
    this.probe(call, shard);
    const { answer, node } = await this.toAny(call, shard, attempts, build);
    return { ...answer, node: node.id };
  }

  /**
   * The nodes for a long-lived connection, the best first. The order is the same as for a read. If no node is near or
   * preferred, followers come first, because they have less to do. Silent nodes come last.
   */
  hosts(call: Call, shard: Shard): readonly NodeAddress[] {
    const present = this.membership.present(shard);
    if (call.location !== null || call.preferred !== undefined) return this.readers(call, present);
    const leader = this.hints.leader(present);
    const others = present.members.filter((member) => member !== leader);
    const first = Math.floor(this.world.random() * others.length);
    const order = [...others.slice(first), ...others.slice(0, first), ...(leader === null ? [] : [leader])];
    return this.silent.last(order);
  }
}

/** Whether any node that answers can serve a read. A node that lacks `minIndex` asks the leader. */
const needsNoLeader = (request: QueryRequest): boolean =>
  request.consistency === "local" && request.minIndex === 0;

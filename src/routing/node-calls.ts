import { firstSlotOf } from "../core/log/slot.ts";
import { votersIn } from "../core/raft/configuration.ts";
import { toIndex } from "../core/raft/types.ts";
import { Problem } from "../protocol/http/problem.ts";
import type { AnswerOf, DoneAnswer } from "../protocol/transport/answers.ts";
import type {
  Answer,
  FailureReason,
  NodeAddress,
  QueryRequest,
  Request,
} from "../protocol/transport/requests.ts";
import type { Status } from "../protocol/transport/status.ts";
import { TransportError } from "../protocol/transport/transport-error.ts";
import { type Attempts, failureProblem, isFinal, lost, shardLost } from "./attempts.ts";
import { bootstrap } from "./bootstrap.ts";
import { HedgedCalls, hedgeMsOf, SilentNodes } from "./hedging.ts";
import { distance } from "./regions.ts";
import type { Shard } from "./shard.ts";
import {
  isLed,
  nodesSeenBy,
  type Others,
  orElse,
  type ShardStatus,
  search,
  shardStatus,
  tryBootstrapRecord,
} from "./shard-status.ts";
import { LeaderHints, type MembershipCache, type Target } from "./targets.ts";
import type { Call, World } from "./world.ts";

/** The time limit to wake a follower, ms. */
const wakeMs = 1_000;

/** The calls of one isolate to the nodes, and what it learns from them: who the members are, who leads, and who is silent. */
export class NodeCalls {
  readonly world: World;
  readonly membership: MembershipCache;
  readonly silent = new SilentNodes();
  readonly hints = new LeaderHints(this.silent);

  constructor(world: World, membership: MembershipCache) {
    this.world = world;
    this.membership = membership;
  }

  /**
   * Wakes a follower. If the leader died while the shard slept, a follower must be awake to find that out and start an
   * election.
   */
  async wake(call: Call, shard: Shard, node: NodeAddress): Promise<void> {
    const timeoutMs = Math.min(wakeMs, call.deadline - this.world.now());
    if (timeoutMs > 0)
      await this.ask(call, shard, { node, mayForward: false }, { kind: "read-index" }, timeoutMs);
  }

  /**
   * Sends a request without effects to one node after the other: to the next one as soon as a call has failed or is slow. The first
   * answer counts. Throws `no-leader`, `moved` and the problems of full nodes.
   */
  async toAny<R extends QueryRequest | { readonly kind: "leader" }>(
    call: Call,
    shard: Shard,
    attempts: Attempts,
    build: () => R,
  ): Promise<Answered<DoneAnswer<R>>> {
    const calls = new HedgedCalls<Answered<AnswerOf<R>>>();
    let present = this.membership.present(shard);
    let order = this.readers(call, present);
    // After some failures each node is asked only once: neither an overloaded node nor an archive that is down should get more requests.
    let isHopeless = false;
    let ifLost: FailureReason = "timeout";
    for (let at = 0; ; ) {
      const turns = isHopeless ? order.length : at + order.length;
      while (!calls.hasResult && at < turns) {
        const node = order[at++ % order.length];
        if (node === undefined || calls.has(node)) continue;
        const request = build();
        if (request.kind === "leader") ifLost = "not-leader";
        if (attempts.leftMs() <= 0 && calls.size > 0) break;
        const ms = attempts.attemptMs(true, waitMsOf(request));
        const target = { node, mayForward: true };
        const isHedge = calls.size > 0 || attempts.isHedge;
        calls.start(node, async (onSlow) => ({
          node,
          answer: await this.ask(call, shard, target, request, ms, onSlow, isHedge),
        }));
        break;
      }
      if (calls.size === 0 && !calls.hasResult) throw attempts.problem();
      const event = await calls.next();
      if (event === "slow") continue;
      const { answer, node } = event;
      if (answer.kind !== "failure") return { answer, node };
      if (answer.reason === "moved") throw failureProblem("moved", shard.name);
      attempts.note(
        ["outcome-unknown", "timeout"].includes(answer.reason) ? ifLost : answer.reason,
        answer.limit,
      );
      // Another request may have learned of newer members meanwhile.
      const hasNewMembers = this.membership.present(shard) !== present;
      isHopeless = isFinal(answer) || answer.reason === "archive-unavailable";
      if (!isHopeless || hasNewMembers || at < order.length)
        await this.pause(call, shard, attempts, hasNewMembers);
      if (this.membership.present(shard) === present) continue;
      present = this.membership.present(shard);
      order = this.readers(call, present);
      at = 0;
    }
  }

  /**
   * Finds out in the background whether silent members are back. A probe ends with its client's request. That is long enough for
   * a node that is nearer than the one which serves the request, and only such a node is missed.
   */
  probe(call: Call, shard: Shard): void {
    for (const node of this.membership.present(shard).members)
      if (this.silent.takeProbe(node, this.world.now())) void this.isThere(call, shard, node);
  }

  /** Whether a node answers, and knows a leader. Nobody waits for a probe, so it never throws. */
  isThere(call: Call, shard: Shard, node: NodeAddress): Promise<boolean> {
    const asked = this.ask(
      { ...call, carried: {} },
      shard,
      { node, mayForward: false },
      { kind: "leader" },
      wakeMs,
    );
    return asked.then(
      ({ kind }) => kind === "leader",
      () => false,
    );
  }

  /** Whether a request must first look for other members. The known ones may be former members that lead nowhere. */
  takeStatusCheck(shard: Shard): boolean {
    return this.silent.takeStatusCheck(this.membership.present(shard), this.world.now());
  }

  /** Waits between two attempts. If nodes are empty, it creates the cluster instead, or checks the shard's status. */
  async pause(call: Call, shard: Shard, attempts: Attempts, isNamed: boolean): Promise<void> {
    // A later shard is created only if a node has told the number of shards. A wrong `SHARDS` would give slots a second owner.
    const mayCreate = firstSlotOf(shard.name) === 0 || this.membership.shards(shard) !== null;
    if (mayCreate && !shard.isSplitOff && attempts.takeBootstrap())
      return this.#create(call, shard, attempts);
    if (!attempts.takeStatusCheck(this.membership.present(shard).members.length))
      return attempts.pause(isNamed);
    const { emptiness } = await this.status(call, shard, attempts.leftMs() / 2);
    if (emptiness === "lost") throw attempts.problem(shardLost(shard.name));
  }

  /** Sets up a shard, if it is new. If a node is lost or hangs, the others may still serve, so they keep half of the time. */
  async #create(call: Call, shard: Shard, attempts: Attempts): Promise<void> {
    try {
      await bootstrap(call.nodes, this.membership.exact(shard), attempts.leftMs() / 2);
    } catch (error) {
      if (!(error instanceof Problem) || error.kind === "misconfigured") throw error;
      const { cause } = error;
      if (!(cause instanceof TransportError) || cause.limit === undefined) return;
      attempts.note("account-limit", cause.limit);
      throw attempts.problem();
    }
  }

  /**
   * Asks the members of a shard for their status, as `shardStatus` does, and learns newer members. Without a leader and its majority, it
   * also asks the first nodes and those that the bootstrap record names. If one is empty then, it searches the shard.
   */
  async status(
    call: Call,
    shard: Shard,
    timeoutMs: number,
    heard?: (status: Status) => void,
  ): Promise<ShardStatus> {
    const until = this.world.now() + timeoutMs;
    // Each answer counts at once, because a search may not end in time.
    const learn = (status: Status): void => {
      heard?.(status);
      this.#learnFrom(shard, status);
    };
    const { members } = this.membership.present(shard);
    // The known nodes may be lost or uninitialized, or may have missed their removal. Then only another one has the records.
    const others: Others = async (ask, asked, found) => {
      await orElse(timeoutMs / 2, asked, null);
      if (isLed(found)) return;
      const record = await tryBootstrapRecord(call.nodes, shard, null, (until - this.world.now()) / 2);
      await ask([...shard.members, ...nodesSeenBy(record, shard)], until - this.world.now());
    };
    const seen = await shardStatus(call.nodes, members, timeoutMs, learn, others, call.graceMs);
    if (seen.leader !== null || ![...seen.found.values()].includes("absent")) return seen;
    // The nodes of a shard that is only planned must be empty.
    if (shard.isSplitOff && !this.membership.shards(shard)?.some(({ name }) => name === shard.name))
      return seen;
    const searching = search(call.nodes, shard, this.membership.present(shard).members, learn);
    const found = await orElse(until - this.world.now(), searching, null);
    if (found?.shards) this.membership.learnShards(shard, found.shards);
    return found?.seen ?? seen;
  }

  #learnFrom(shard: Shard, { configuration, configurationIndex: index, commitIndex }: Status): void {
    // The index of an uncommitted configuration proves nothing: see `lowestConfigurationIndex`.
    const configurationIndex = toIndex(Math.min(index, commitIndex + 1));
    this.membership.learn(shard, { members: votersIn(configuration), configurationIndex });
  }

  /**
   * Asks one node, and learns the members and shards from its answer. A request without an answer may have happened. `onSlow`
   * is called from time to time while the node seems to hang.
   */
  async ask<R extends Request>(
    call: Call,
    shard: Shard,
    { node, mayForward }: Target,
    request: R,
    timeoutMs: number,
    onSlow?: () => void,
    isHedge = false,
  ): Promise<AnswerOf<R>> {
    const now = (): number => this.world.now();
    const [sentAt, hedgeMs] = [now(), hedgeMsOf(call.env)];
    // A hedge that is slow too probably waits for the leader. The sooner all nodes ping that leader, the sooner they replace it.
    const watched = { hedgeMs: isHedge ? 0.6 * hedgeMs : hedgeMs, waitMs: waitMsOf(request), now };
    const probe = request.kind === "leader" ? undefined : () => this.isThere(call, shard, node);
    const slow = onSlow && this.silent.watch(node, { ...watched, onSlow, probe });
    const options = { timeoutMs, mayForward, slow, knownIndex: this.membership.configurationIndex(shard) };
    const suspects = this.silent.suspectsIn(this.membership.present(shard)).filter((id) => id !== node.id);
    try {
      const { answer, members, shards } = await call.nodes.ask(
        node,
        { ...request, ...call.carried, ...(suspects.length > 0 && { suspects }) },
        options,
      );
      this.silent.answered(node, isLeaderless(answer) || (isLocal(request) ? null : false));
      if (answer.kind !== "failure" && !isLocal(request))
        this.silent.served(node, now(), now() - sentAt, hedgeMs);
      if (members !== null) this.membership.learn(shard, members);
      const { splitPoints }: Answer = answer;
      if (shards !== undefined || splitPoints !== undefined || answer.kind !== "failure")
        this.membership.learnShards(shard, shards ?? 1, splitPoints);
      return answer;
    } catch (error) {
      if (!(error instanceof TransportError)) throw error;
      this.silent.missed(node, this.world.now());
      return lost;
    }
  }

  /** The members in the order in which a read tries them. */
  protected readers(call: Call, shard: Shard): readonly NodeAddress[] {
    const rank = ({ id }: NodeAddress): number => (id === call.preferred ? 0 : 1);
    const order = this.order(call, shard).toSorted((a, b) => rank(a) - rank(b));
    return this.silent.last(order);
  }

  /** The members, nearest first. If the client's location is not known, the leader first. */
  order({ location }: Call, shard: Shard): readonly NodeAddress[] {
    if (location !== null) {
      return shard.members.toSorted((a, b) => distance(a.region, location) - distance(b.region, location));
    }
    const leader = this.hints.leader(shard);
    return leader === null ? shard.members : [leader, ...shard.members.filter((member) => member !== leader)];
  }
}

/** An answer, and the node that gave it. */
interface Answered<A> {
  readonly answer: A;
  readonly node: NodeAddress;
}

/** How long a request may wait for records, ms. */
const waitMsOf = (request: Request): number =>
  request.kind === "query" && request.query.kind === "page" ? request.query.waitMs : 0;

/** Whether a node may answer without its leader. */
const isLocal = (request: Request): boolean =>
  request.kind === "leader" || (request.kind === "query" && request.consistency === "local");

const isLeaderless = (answer: Answer): boolean =>
  answer.kind === "failure" && ["not-leader", "timeout", "no-such-cluster"].includes(answer.reason);

import { Problem } from "../http/problem.ts";
import type { OutcomeOf } from "../log/outcome.ts";
import { firstSlotOf } from "../log/slot.ts";
import type { Command } from "../log/types.ts";
import { votersIn } from "../raft/configuration.ts";
import { type NodeId, toIndex } from "../raft/types.ts";
import type { AnswerOf, DoneAnswer, ResultOf } from "../transport/answers.ts";
import type {
  Answer,
  CommandRequest,
  CommandsRequest,
  Failure,
  MembersRequest,
  NodeAddress,
  Query,
  QueryAnswer,
  QueryRequest,
  Request,
  SplitRequest,
  TransferRequest,
} from "../transport/protocol.ts";
import type { Status } from "../transport/status.ts";
import { TransportError } from "../transport/transport-error.ts";
import { Attempts, canRepeat, failureProblem, groupLost } from "./attempts.ts";
import { bootstrap } from "./bootstrap.ts";
import type { Cluster } from "./cluster.ts";
import { nodeNotFound } from "./refusal.ts";
import { distance } from "./regions.ts";
import { isLed, nodesSeenBy, orElse, type Survey, search, survey, tryWitness } from "./survey.ts";
import { LeaderHints, type Roster, SilentNodes, type Target } from "./targets.ts";
import type { Call, World } from "./world.ts";

/** The time limit to wake a follower, ms. */
const wakeMs = 1_000;

/**
 * Sends requests to the nodes of one group, one after the other, until one answers or the time is over. A command that
 * may have happened is sent again only if that can't make it happen twice. `Groups` finds the group of a log.
 */
export class Router {
  readonly #world: World;
  readonly #roster: Roster;
  readonly #silent = new SilentNodes();
  readonly #hints = new LeaderHints(this.#silent);

  constructor(world: World, roster: Roster) {
    this.#world = world;
    this.#roster = roster;
  }

  /** Sends a command to the leader. Throws the problems `no-leader`, `too-many-requests` and `outcome-unknown`. */
  async command<C extends Command>(call: Call, cluster: Cluster, command: C): Promise<OutcomeOf<C>> {
    const request: CommandRequest<C> = { kind: "command", command };
    return (await this.toLeader(call, cluster, request)).outcome;
  }

  /**
   * Wakes a follower. If the leader died while the cluster slept, a follower must be awake to find that out and start an
   * election.
   */
  async wake(call: Call, cluster: Cluster, node: NodeAddress): Promise<void> {
    const timeoutMs = Math.min(wakeMs, call.deadline - this.#world.now());
    if (timeoutMs > 0)
      await this.#ask(call, cluster, { node, mayHandOn: false }, { kind: "read-index" }, timeoutMs);
  }

  /** Asks exactly this node, once. The node is placed already. Throws the problem of its failure, or `no-leader` if it is silent. */
  async toNode<R extends Request>(
    call: Call,
    cluster: Cluster,
    id: NodeId,
    request: R,
  ): Promise<DoneAnswer<R>> {
    const target = { node: { cluster: cluster.name, id, region: "" }, mayHandOn: false };
    const answer = await this.#ask(call, cluster, target, request, call.deadline - this.#world.now());
    if (answer.kind !== "failure") return answer;
    throw failureProblem(answer === lost ? "not-leader" : answer.reason, cluster.name, answer.limit);
  }

  /**
   * Sends a request to the leader. Throws the problems `no-leader`, `too-many-requests` and `outcome-unknown`, `moved`, and
   * `node-not-found` for a transfer. Of several commands, one that fails has its failure among the answers.
   */
  async toLeader<R extends LeaderRequest>(call: Call, cluster: Cluster, request: R): Promise<DoneAnswer<R>> {
    const isRepeatable = mayRepeat(request);
    const attempts = new Attempts(this.#world, call, cluster.name);
    const beganAt = call.beganAt ?? this.#world.now();
    if (this.#takeSurvey(cluster)) await this.survey(call, cluster, attempts.leftMs() / 2);
    let present = this.#roster.present(cluster);
    let target = this.#hints.first(present, () => this.#order(call, present));
    for (;;) {
      const placed = isWrite(request) ? { ...request, beganAt, ...this.#nearest(call, present) } : request;
      const answer = await this.#ask(call, cluster, target, placed, attempts.attemptMs(isRepeatable));
      present = this.#roster.present(cluster);
      if (answer.kind !== "failure") {
        this.#hints.answered(present, target);
        if (attempts.isInconclusive(answer)) throw attempts.problem();
        return answer;
      }
      if (answer.reason === "no-such-peer" && request.kind === "transfer")
        throw nodeNotFound(cluster.name, request.to);
      // A command that timed out was never accepted. It must not get the problem of a read that timed out.
      attempts.note(answer.reason === "timeout" ? "not-leader" : answer.reason, answer.limit);
      // If an earlier attempt may have happened, before a split, this is `outcome-unknown`.
      if (answer.reason === "moved") throw attempts.problem();
      const next = this.#hints.failed(present, this.#order(call, present), target, answer);
      if (isFinal(answer)) throw attempts.problem();
      if (answer.reason === "outcome-unknown" && !isRepeatable) {
        if (!target.mayHandOn && next.node !== target.node) await this.wake(call, cluster, next.node);
        throw attempts.problem();
      }
      await this.#pause(call, cluster, attempts, !next.mayHandOn);
      target = next;
    }
  }

  /**
   * Asks one node after the other. `build` makes the request of each attempt. Throws `no-leader`, `moved` and the problems
   * of full nodes.
   */
  async query<Q extends Query>(
    call: Call,
    cluster: Cluster,
    build: () => QueryRequest<Q>,
  ): Promise<QueryAnswer<ResultOf<Q>> & { readonly node: NodeId }> {
    const attempts = new Attempts(this.#world, call, cluster.name);
    const isServed =
      needsNoLeader(build()) && this.#roster.present(cluster).members.some((one) => !this.#silent.has(one));
    if (!isServed && this.#takeSurvey(cluster)) await this.survey(call, cluster, attempts.leftMs() / 2);
    let present = this.#roster.present(cluster);
    let order = this.#readers(call, present);
    for (let at = 0; ; at += 1) {
      const request = build();
      const waitMs = request.query.kind === "page" ? request.query.waitMs : 0;
      const node = order[at % order.length];
      if (node === undefined) throw new Error("a cluster has no members");
      const attemptMs = attempts.attemptMs(true, waitMs);
      const target = { node, mayHandOn: true };
      const answer = await this.#ask(call, cluster, target, request, attemptMs);
      if (answer.kind !== "failure") return { ...answer, node: node.id };
      if (answer.reason === "moved") throw failureProblem("moved", cluster.name);
      attempts.note(answer.reason === "outcome-unknown" ? "timeout" : answer.reason, answer.limit);
      // Another request may have learned of newer members meanwhile.
      const hasNewMembers = this.#roster.present(cluster) !== present;
      // After such a failure, each node is asked only once: neither an overloaded node nor an archive that is down should get
      // more requests.
      const isHopeless = isFinal(answer) || answer.reason === "archive-unavailable";
      if (isHopeless && !hasNewMembers && at + 1 >= order.length) throw attempts.problem();
      await this.#pause(call, cluster, attempts, hasNewMembers);
      if (this.#roster.present(cluster) === present) continue;
      present = this.#roster.present(cluster);
      order = this.#readers(call, present);
      at = -1;
    }
  }

  /** Whether a request must first look for other members. The known ones may be former members that lead nowhere. */
  #takeSurvey(cluster: Cluster): boolean {
    return this.#silent.takeSurvey(this.#roster.present(cluster), this.#world.now());
  }

  /** Waits between two attempts. If nodes are empty, it creates the cluster instead, or surveys the group. */
  async #pause(call: Call, cluster: Cluster, attempts: Attempts, isNamed: boolean): Promise<void> {
    // A later group is created only if a node has told the number of groups. A wrong `GROUPS` would give slots a second owner.
    const mayCreate = firstSlotOf(cluster.name) === 0 || this.#roster.groups(cluster) !== null;
    if (mayCreate && !cluster.isSplitOff && attempts.takeBootstrap())
      return this.#create(call, cluster, attempts);
    if (!attempts.takeSurvey(this.#roster.present(cluster).members.length)) return attempts.pause(isNamed);
    const { emptiness } = await this.survey(call, cluster, attempts.leftMs() / 2);
    if (emptiness === "lost") throw attempts.problem(groupLost(cluster.name));
  }

  /** Sets up a group, if it is new. If a node is lost or hangs, the others may still serve, so they keep half of the time. */
  async #create(call: Call, cluster: Cluster, attempts: Attempts): Promise<void> {
    try {
      await bootstrap(call.nodes, this.#roster.exact(cluster), attempts.leftMs() / 2);
    } catch (error) {
      if (!(error instanceof Problem) || error.kind === "misconfigured") throw error;
      const { cause } = error;
      if (!(cause instanceof TransportError) || cause.limit === undefined) return;
      attempts.note("account-limit", cause.limit);
      throw attempts.problem();
    }
  }

  /**
   * Asks the members of a group for their status, as `survey` does, and learns newer members. Without a leader and its majority, it
   * also asks the first nodes and those that the witness knows. If one is empty then, it searches the group.
   */
  async survey(
    call: Call,
    cluster: Cluster,
    timeoutMs: number,
    heard?: (status: Status) => void,
  ): Promise<Survey> {
    const until = this.#world.now() + timeoutMs;
    // Each answer counts at once, because a search may not end in time.
    const learn = (status: Status): void => {
      heard?.(status);
      this.#learnFrom(cluster, status);
    };
    const { members } = this.#roster.present(cluster);
    // The known nodes may be lost or unborn, or may have missed their removal. Then only another one has the records.
    const seen = await survey(call.nodes, members, timeoutMs, learn, async (ask, asked, found) => {
      await orElse(timeoutMs / 2, asked, null);
      if (isLed(found)) return;
      const witnessed = await tryWitness(call.nodes, cluster, null, (until - this.#world.now()) / 2);
      await ask([...cluster.members, ...nodesSeenBy(witnessed, cluster)], until - this.#world.now());
    });
    if (seen.leader !== null || ![...seen.found.values()].includes("absent")) return seen;
    // The nodes of a group that is only planned must be empty.
    if (cluster.isSplitOff && !this.#roster.groups(cluster)?.some(({ name }) => name === cluster.name))
      return seen;
    const searching = search(call.nodes, cluster, this.#roster.present(cluster).members, learn);
    const found = await orElse(until - this.#world.now(), searching, null);
    if (found?.groups) this.#roster.learnGroups(cluster, found.groups);
    return found?.seen ?? seen;
  }

  #learnFrom(cluster: Cluster, { configuration, configurationIndex: index, commitIndex }: Status): void {
    // The index of an uncommitted configuration proves nothing: see `lowestConfigurationIndex`.
    const configurationIndex = toIndex(Math.min(index, commitIndex + 1));
    this.#roster.learn(cluster, { members: votersIn(configuration), configurationIndex });
  }

  /**
   * Asks one node, and learns the members and groups from its answer. A request without an answer may have happened.
   */
  async #ask<R extends Request>(
    call: Call,
    cluster: Cluster,
    { node, mayHandOn }: Target,
    request: R,
    timeoutMs: number,
  ): Promise<AnswerOf<R>> {
    const options = { timeoutMs, mayHandOn, knownIndex: this.#roster.configurationIndex(cluster) };
    this.#silent.asked(node, this.#world.now());
    try {
      const { answer, members, groups } = await call.nodes.ask(
        node,
        { ...request, ...call.carried },
        options,
      );
      this.#silent.answered(node, isLeaderless(answer) || (isLocal(request) ? null : false));
      if (members !== null) this.#roster.learn(cluster, members);
      const { cuts }: Answer = answer;
      if (groups !== undefined || cuts !== undefined || answer.kind !== "failure")
        this.#roster.learnGroups(cluster, groups ?? 1, cuts);
      return answer;
    } catch (error) {
      if (!(error instanceof TransportError)) throw error;
      this.#silent.missed(node, this.#world.now());
      return lost;
    }
  }

  /** The member nearest to the client; the first one if several are equally near. Empty if the client's place is not known. */
  #nearest({ place }: Call, { members }: Cluster): Pick<CommandRequest, "near"> {
    if (place === null) return {};
    const distances = members.map(({ region }) => distance(region, place));
    const nearest = members[distances.indexOf(Math.min(...distances))];
    return nearest === undefined ? {} : { near: nearest.id };
  }

  /**
   * The nodes for a long-lived connection, the best first. The order is the same as for a read. If no node is near or
   * preferred, followers come first, because they have less to do. Silent nodes come last.
   */
  hosts(call: Call, cluster: Cluster): readonly NodeAddress[] {
    const present = this.#roster.present(cluster);
    if (call.place !== null || call.preferred !== undefined) return this.#readers(call, present);
    const leader = this.#hints.leader(present);
    const others = present.members.filter((member) => member !== leader);
    const first = Math.floor(this.#world.random() * others.length);
    const order = [...others.slice(first), ...others.slice(0, first), ...(leader === null ? [] : [leader])];
    return this.#silent.forRead(order, this.#world.now());
  }

  /** The members in the order in which a read tries them. */
  #readers(call: Call, cluster: Cluster): readonly NodeAddress[] {
    const rank = ({ id }: NodeAddress): number => (id === call.preferred ? 0 : 1);
    const order = this.#order(call, cluster).toSorted((a, b) => rank(a) - rank(b));
    return this.#silent.forRead(order, this.#world.now());
  }

  /** The members, nearest first. If the client's place is not known, the leader first. */
  #order({ place }: Call, cluster: Cluster): readonly NodeAddress[] {
    if (place !== null) {
      return cluster.members.toSorted((a, b) => distance(a.region, place) - distance(b.region, place));
    }
    const leader = this.#hints.leader(cluster);
    return leader === null
      ? cluster.members
      : [leader, ...cluster.members.filter((member) => member !== leader)];
  }
}

type LeaderRequest = CommandRequest | CommandsRequest | TransferRequest | MembersRequest | SplitRequest;

/** Whether a request that may have happened can be sent again. The leader refuses an empty change of the members. */
function mayRepeat(request: LeaderRequest): boolean {
  if (request.kind === "command") return canRepeat(request.command);
  if (request.kind === "commands") return request.commands.every(canRepeat);
  if (request.kind === "split") return request.cancel !== undefined;
  return request.kind === "transfer" || request.change.add.length + request.change.remove.length === 0;
}

const isLocal = (request: Request): boolean => request.kind === "query" && request.consistency === "local";

/** Whether any node that answers can serve a read. A node that lacks `minIndex` asks the leader. */
const needsNoLeader = (request: QueryRequest): boolean => isLocal(request) && request.minIndex === 0;

const isLeaderless = (answer: Answer): boolean =>
  answer.kind === "failure" && ["not-leader", "timeout", "no-such-cluster"].includes(answer.reason);

const isWrite = ({ kind }: Request): boolean => kind === "command" || kind === "commands";

/** Whether another request would fail too: the node or its storage is full, or a limit is reached. */
function isFinal({ reason, limit }: Failure): boolean {
  return limit !== undefined || finalReasons.has(reason);
}

const finalReasons: ReadonlySet<Failure["reason"]> = new Set([
  "busy",
  "storage-full",
  "appends-limit",
  "bytes-limit",
  "logs-limit",
  "too-many-requests",
  "too-many-readers",
]);

const lost: Failure = { kind: "failure", reason: "outcome-unknown", leader: null };

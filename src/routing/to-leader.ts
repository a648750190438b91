import type { NodeId } from "../core/raft/types.ts";
import { nullIfProblem } from "../protocol/http/problem.ts";
import type { AnswerOf, DoneAnswer } from "../protocol/transport/answers.ts";
import type {
  Answer,
  CommandRequest,
  CommandsRequest,
  Failure,
  MembersRequest,
  NodeAddress,
  SplitRequest,
  TransferRequest,
} from "../protocol/transport/requests.ts";
import { Attempts, canRepeat, isFinal, lost } from "./attempts.ts";
import { hedgeMsOf } from "./hedging.ts";
import type { NodeCalls } from "./node-calls.ts";
import { nodeNotFound } from "./refusal.ts";
import { distance, distanceBetween } from "./regions.ts";
import type { Shard } from "./shard.ts";
import type { Target } from "./targets.ts";
import type { Call } from "./world.ts";

export type LeaderRequest =
  | CommandRequest
  | CommandsRequest
  | TransferRequest
  | MembersRequest
  | SplitRequest;

/** A request that can't be sent again waits at least this many hedge delays for its answer, even if another node leads by now. */
const patience = 3;

/**
 * One request on its way to the leader of a shard (decision 33). A request that may have happened is sent again only if that can't
 * make it happen twice. Any other request goes only to a node that is known to lead, so no other node's failure leaves it in doubt.
 */
export class LeaderCall<R extends LeaderRequest> {
  readonly #router: NodeCalls;
  readonly #call: Call;
  readonly #shard: Shard;
  readonly #request: R;
  readonly #attempts: Attempts;
  readonly #beganAt: number;
  /** What makes two copies of an append count as one. Set when the way through a follower is first considered. */
  #identity: Pick<CommandRequest, "id" | "window"> | null = null;

  constructor(router: NodeCalls, call: Call, shard: Shard, request: R) {
    this.#router = router;
    this.#call = call;
    this.#shard = shard;
    this.#request = request;
    this.#attempts = new Attempts(router.world, call, shard.name);
    this.#beganAt = call.beganAt ?? router.world.now();
  }

  /** Throws as `Router.toLeader`. */
  async send(): Promise<DoneAnswer<R>> {
    const [router, call, shard, attempts] = [this.#router, this.#call, this.#shard, this.#attempts];
    const { hints, world } = router;
    if (router.takeStatusCheck(shard)) await router.status(call, shard, attempts.leftMs() / 2);
    router.probe(call, shard);
    let target = hints.first(this.#present, () => router.order(call, this.#present));
    for (;;) {
      if (!this.#isRepeatable && !this.#isKnownLeader(target)) target = await this.#findLeader();
      const follower = this.#takeShortcut(target);
      const answer = await (follower === null ? this.#askWatching(target) : this.#askBriefly(follower));
      if (answer.kind === "failure") target = await this.#after(answer, target, follower !== null);
      else {
        const { window }: Answer = answer;
        hints.answered(this.#present, target, window, world.now());
        if (attempts.isInconclusive(answer)) throw attempts.problem();
        return answer;
      }
    }
  }

  get #present(): Shard {
    return this.#router.membership.present(this.#shard);
  }

  get #isRepeatable(): boolean {
    return this.#identity?.window !== undefined || mayRepeat(this.#request);
  }

  #isKnownLeader({ node, mayForward }: Target): boolean {
    const { hints, silent } = this.#router;
    return !mayForward && hints.leader(this.#present)?.id === node.id && !silent.isSuspect(node);
  }

  /** Where to go after a failure. Throws if the request is over. */
  async #after(failure: Failure, target: Target, wasShortcut: boolean): Promise<Target> {
    const [router, call, shard, attempts] = [this.#router, this.#call, this.#shard, this.#attempts];
    const request: LeaderRequest = this.#request;
    const { reason, limit } = failure;
    if (reason === "no-such-peer" && request.kind === "transfer") throw nodeNotFound(shard.name, request.to);
    // A command that timed out was never accepted. It must not get the problem of a read that timed out.
    attempts.note(reason === "timeout" ? "not-leader" : reason, limit);
    // If an earlier attempt may have happened, before a split, this is `outcome-unknown`.
    if (reason === "moved") throw attempts.problem();
    if (reason === "unknown-window") {
      router.hints.named(this.#present, failure.leader);
      // The instance that could tell whether an earlier copy has run is gone.
      if (attempts.mayHaveHappened) throw attempts.problem();
      this.#identity = { id: crypto.randomUUID() };
      return router.hints.first(this.#present, () => router.order(call, this.#present));
    }
    if (wasShortcut && !isFinal(failure)) return target;
    const next = router.hints.failed(this.#present, router.order(call, this.#present), target, failure);
    if (isFinal(failure)) throw attempts.problem();
    if (reason === "outcome-unknown" && !this.#isRepeatable) {
      if (!target.mayForward && next.mayForward && next.node !== target.node)
        await router.wake(call, shard, next.node);
      throw attempts.problem();
    }
    await router.pause(call, shard, attempts, !next.mayForward);
    return next;
  }

  /** Asks who leads. If only the node that says so can reach that leader, the request goes through that node. */
  async #findLeader(): Promise<Target> {
    const router = this.#router;
    const { answer, node } = await router.toAny(this.#call, this.#shard, this.#attempts, whoLeads);
    router.hints.named(this.#present, answer.leader);
    const leader = router.hints.leader(this.#present);
    const isReached = leader !== null && !router.silent.hasFailed(leader);
    return isReached ? { node: leader, mayForward: false } : { node, mayForward: true };
  }

  /**
   * The follower through which an append is faster (decision 32), at most once. That follower may hang, so the append must be one that
   * can be sent again. Without a producer it needs a window. If there is none, it learns one for the next append.
   */
  #takeShortcut(target: Target): NodeAddress | null {
    const request: LeaderRequest = this.#request;
    const isAppend = request.kind === "command" && request.command.kind === "append";
    if (!isAppend || this.#call.location === null || this.#identity !== null || !this.#isKnownLeader(target))
      return null;
    const { silent, hints, world } = this.#router;
    const { members } = this.#present;
    const { location } = this.#call;
    const leader = target.node;
    const followers = members.filter((one) => one.id !== leader.id && !silent.isSuspect(one));
    const toLeader = ({ region }: NodeAddress): number => distanceBetween(region, leader.region);
    const through = (one: NodeAddress): number => distance(one.region, location) + toLeader(one);
    const [best] = followers.toSorted((a, b) => through(a) - through(b));
    const direct = distance(leader.region, location) + Math.min(...followers.map(toLeader));
    if (members.length > 3 || best === undefined || !(through(best) < direct)) return null;
    const window = this.#isRepeatable ? null : hints.window(this.#present, world.now());
    this.#identity = { id: crypto.randomUUID(), ...(window !== null && { window }) };
    return this.#isRepeatable ? best : null;
  }

  /** Asks a follower, and counts the call as lost as soon as it is slow. */
  #askBriefly(node: NodeAddress): Promise<AnswerOf<R>> {
    return new Promise((resolve, reject) => {
      this.#ask({ node, mayForward: true }, () => resolve(lost)).then(resolve, reject);
    });
  }

  /**
   * Asks a node. While it is slow, the others are asked who leads, which makes them ping it. The call counts as lost once another node
   * leads. So a leader that is only slow gets no second copy.
   */
  #askWatching(target: Target): Promise<AnswerOf<R>> {
    const sentAt = this.#router.world.now();
    let state: "waiting" | "watching" | "over" = "waiting";
    const isOver = (): boolean => state === "over";
    return new Promise((resolve, reject) => {
      const watch = async (): Promise<void> => {
        if (state !== "waiting" || (target.mayForward && !this.#isRepeatable)) return;
        state = "watching";
        const leader = await this.#otherLeader(target.node, sentAt, isOver);
        if (isOver()) return;
        state = leader === null ? "waiting" : "over";
        if (leader !== null) resolve({ ...lost, leader });
      };
      this.#ask(target, () => void watch().catch(reject)).then((answer) => {
        state = "over";
        // A follower whose call to the leader was lost names that leader.
        resolve(
          answer.kind === "failure" && answer.reason === "outcome-unknown"
            ? { ...answer, leader: null }
            : answer,
        );
      }, reject);
    });
  }

  /** The leader, if that is not the `slow` node and it is time to give up on that node. */
  async #otherLeader(slow: NodeAddress, sentAt: number, isOver: () => boolean): Promise<NodeId | null> {
    const [router, call, shard] = [this.#router, this.#call, this.#shard];
    const { world } = router;
    const attempts = new Attempts(world, call, shard.name, true);
    const build = () => {
      if (isOver()) throw attempts.problem();
      return whoLeads();
    };
    // An election needs the pings of a majority, so the farther nodes begin theirs now too.
    const others = router.order(call, this.#present).filter(({ id }) => id !== slow.id);
    for (const node of others.slice(1)) void router.isThere(call, shard, node);
    const found = await router.toAny(call, shard, attempts, build).catch(nullIfProblem);
    if (found === null || found.answer.leader === slow.id) return null;
    const leftMs = sentAt + patience * hedgeMsOf(call.env) - world.now();
    if (!this.#isRepeatable && leftMs > 0) await world.sleep(leftMs);
    return found.answer.leader;
  }

  #ask(target: Target, onSlow: () => void): Promise<AnswerOf<R>> {
    const request = this.#request;
    const isWrite = request.kind === "command" || request.kind === "commands";
    const sent = isWrite
      ? { ...request, ...this.#identity, beganAt: this.#beganAt, ...this.#nearest() }
      : request;
    const timeoutMs = this.#attempts.attemptMs(this.#isRepeatable);
    return this.#router.ask(this.#call, this.#shard, target, sent, timeoutMs, onSlow);
  }

  /** The member nearest to the client; the first one if several are equally near. Empty if the client's location is not known. */
  #nearest(): Pick<CommandRequest, "near"> {
    const [nearest] = this.#call.location === null ? [] : this.#router.order(this.#call, this.#present);
    return nearest === undefined ? {} : { near: nearest.id };
  }
}

const whoLeads = () => ({ kind: "leader" }) as const;

/** Whether a request that may have happened can be sent again. The leader refuses an empty change of the members. */
function mayRepeat(request: LeaderRequest): boolean {
  if (request.kind === "command") return canRepeat(request.command);
  if (request.kind === "commands") return request.commands.every(canRepeat);
  if (request.kind === "split") return request.cancel !== undefined;
  return request.kind === "transfer" || request.change.add.length + request.change.remove.length === 0;
}

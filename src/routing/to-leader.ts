import type { AppendCommand, Command } from "../core/log/types.ts";
import type { NodeId } from "../core/raft/types.ts";
import { nullIfProblem, ProblemError } from "../protocol/http/problem.ts";
import { distance, distanceBetween } from "../protocol/platform/regions.ts";
import { type AnswerOf, type DoneAnswer, mayRunAgain } from "../protocol/transport/answers.ts";
import { NoSqliteError } from "../protocol/transport/classes.ts";
import type { HandlerRequest, IdleRequest } from "../protocol/transport/handlers.ts";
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
import { settlesEarlierAttempts } from "../protocol/transport/settling.ts";
import { Attempts, canRepeat, isFinal, lostAnswer } from "./attempts.ts";
import { hedgeMsOf } from "./hedging.ts";
import type { Target } from "./leader-hints.ts";
import { type NodeCalls, waitMsOf } from "./node-calls.ts";
import { beforeRetry, checkStatus } from "./recovery.ts";
import { nodeNotFound } from "./refusal.ts";
import { toAny } from "./to-any.ts";

export type RoutedRequest =
  | CommandRequest
  | CommandsRequest
  | TransferRequest
  | MembersRequest
  | SplitRequest
  | HandlerRequest
  | IdleRequest;

/**
 * A request that can't be sent again waits at least this many hedge delays for its answer, even if another
 * node leads by now.
 */
const PATIENCE = 3;

/**
 * One request on its way to the leader of a shard (decision 33). A request that may have happened is sent
 * again only if that can't make it happen twice. Any other request goes only to a node that is known to lead,
 * so no other node's failure leaves it in doubt.
 */
export class LeaderCall<R extends RoutedRequest> {
  readonly #calls: NodeCalls;
  readonly #request: R;
  readonly #attempts: Attempts;
  readonly #beganAt: number;
  /**
   * What makes two copies of an append count as one. Set when the way through a follower is first considered.
   */
  #identity: Pick<CommandRequest, "id" | "window"> | null = null;

  constructor(calls: NodeCalls, request: R) {
    const { state, call, shard } = calls;
    this.#calls = calls;
    this.#request = request;
    this.#attempts = new Attempts(state.world, call, shard.name);
    this.#beganAt = call.beganAt ?? state.world.now();
  }

  /**
   * Returns the leader's answer, or throws as `Router.toLeader`. Every result passes through here, so none
   * can say that nothing happened while an attempt is still in doubt.
   */
  async send(): Promise<DoneAnswer<R>> {
    const attempts = this.#attempts;
    try {
      const answer = await this.#untilAnswered();
      if (!attempts.mayHaveHappened || this.#coversAllCopies(answer)) return answer;
    } catch (error) {
      const saysNothingHappened = error instanceof ProblemError || error instanceof NoSqliteError;
      if (!attempts.mayHaveHappened || !saysNothingHappened) throw error;
    }
    throw attempts.problem();
  }

  /** Whether an answer also holds for the copies of the request that got none. */
  #coversAllCopies(answer: Answer): boolean {
    // Only the instance that has this window runs any copy, and it gives all of them the same answer.
    if (this.#identity?.window !== undefined && !mayRunAgain(answer)) return true;
    return isHarmless(this.#request) || isSettled(answer);
  }

  /** Which node, for a write. It loops only because a node did not serve the request as the leader. */
  async #untilAnswered(): Promise<DoneAnswer<R>> {
    const [calls, attempts] = [this.#calls, this.#attempts];
    const { hints, world } = calls.state;
    if (calls.takeStatusCheck()) await checkStatus(calls, attempts.leftMs() / 2);
    calls.probeSilent();
    let target = this.#firstTarget();
    for (;;) {
      if (!this.#isRepeatable && !this.#isKnownLeader(target)) target = await this.#findLeader();
      const follower = this.#takeShortcut(target);
      const answer = await (follower === null ? this.#askLeader(target) : this.#askFollower(follower));
      if (answer.kind === "failure") target = await this.#nextTarget(answer, target, follower !== null);
      else {
        const { window }: Answer = answer;
        hints.answered(calls.present, target, window, world.now());
        return answer;
      }
    }
  }

  #firstTarget(): Target {
    return this.#calls.state.hints.first(this.#calls.present, () => this.#calls.nearestFirst());
  }

  get #isRepeatable(): boolean {
    return this.#identity?.window !== undefined || mayRepeat(this.#request);
  }

  #isKnownLeader({ node, mayForward }: Target): boolean {
    const { hints, silent } = this.#calls.state;
    return !mayForward && hints.leader(this.#calls.present)?.id === node.id && !silent.isSuspect(node);
  }

  /** Where to go after a failure. Throws if the request is over. */
  async #nextTarget(failure: Failure, target: Target, wasShortcut: boolean): Promise<Target> {
    const [calls, attempts] = [this.#calls, this.#attempts];
    const request: RoutedRequest = this.#request;
    const { hints } = calls.state;
    const { reason, limit } = failure;
    if (reason === "no-such-peer" && request.kind === "transfer")
      throw nodeNotFound(calls.shard.name, request.to);
    // A command that timed out was never accepted. It must not get the problem of a read that timed out.
    attempts.note(reason === "timeout" ? "not-leader" : reason, limit);
    // If an earlier attempt may have happened, before a split, this is `outcome-unknown`.
    if (reason === "moved") throw attempts.problem();
    if (reason === "unknown-window") {
      hints.named(calls.present, failure.leader);
      // The instance that could tell whether an earlier copy has run is gone.
      if (attempts.mayHaveHappened && !mayRepeat(request)) throw attempts.problem();
      this.#identity = { id: crypto.randomUUID() };
      return this.#firstTarget();
    }
    if (wasShortcut && !isFinal(failure)) return target;
    const next = hints.failed(calls.present, calls.nearestFirst(), target, failure);
    if (isFinal(failure)) throw attempts.problem();
    if (reason === "outcome-unknown" && !this.#isRepeatable) {
      if (!target.mayForward && next.mayForward && next.node !== target.node) await calls.wake(next.node);
      throw attempts.problem();
    }
    await beforeRetry(calls, attempts, !next.mayForward);
    return next;
  }

  /**
   * Asks who leads. If only the node that says so can reach that leader, the request goes through that node.
   */
  async #findLeader(): Promise<Target> {
    const calls = this.#calls;
    const { hints, silent } = calls.state;
    const { answer, node } = await toAny(calls, this.#attempts, whoLeads);
    hints.named(calls.present, answer.leader);
    const leader = hints.leader(calls.present);
    const isReached = leader !== null && !silent.hasFailed(leader);
    return isReached ? { node: leader, mayForward: false } : { node, mayForward: true };
  }

  /**
   * The follower through which an append is faster (decision 32), at most once. That follower may hang, and
   * pass its copy on much later. An append that `needsWindow` and has none goes straight to the leader, and
   * learns one for the next append.
   */
  #takeShortcut(target: Target): NodeAddress | null {
    const request: RoutedRequest = this.#request;
    if (request.kind !== "command" || request.command.kind !== "append") return null;
    const { location } = this.#calls.call;
    if (location === null || this.#identity !== null || !this.#isKnownLeader(target)) return null;
    const { silent, hints, world } = this.#calls.state;
    const { members } = this.#calls.present;
    const leader = target.node;
    const followers = members.filter((one) => one.id !== leader.id && !silent.isSuspect(one));
    const toLeader = ({ region }: NodeAddress): number => distanceBetween(region, leader.region);
    const through = (one: NodeAddress): number => distance(one.region, location) + toLeader(one);
    const [best] = followers.toSorted((a, b) => through(a) - through(b));
    const direct = distance(leader.region, location) + Math.min(...followers.map(toLeader));
    if (members.length > 3 || best === undefined || !(through(best) < direct)) return null;
    this.#identity = { id: crypto.randomUUID() };
    if (!needsWindow(request.command)) return best;
    const window = hints.window(this.#calls.present, world.now());
    // A window says nothing about a copy that has already left without it.
    if (window === null || this.#attempts.mayHaveHappened) return null;
    this.#identity = { ...this.#identity, window };
    return best;
  }

  /** Asks a follower, and counts the call as lost as soon as it is slow. */
  #askFollower(node: NodeAddress): Promise<AnswerOf<R>> {
    return new Promise((resolve, reject) => {
      this.#ask({ node, mayForward: true }, () => resolve(lostAnswer)).then(resolve, reject);
    });
  }

  /**
   * Asks a node. While it is slow, the others are asked who leads, which makes them ping it. The call counts
   * as lost once another node leads. So a leader that is only slow gets no second copy.
   */
  #askLeader(target: Target): Promise<AnswerOf<R>> {
    const sentAt = this.#calls.state.world.now();
    let state: "waiting" | "watching" | "over" = "waiting";
    const isOver = (): boolean => state === "over";
    return new Promise((resolve, reject) => {
      const watch = async (): Promise<void> => {
        if (state !== "waiting" || (target.mayForward && !this.#isRepeatable)) return;
        state = "watching";
        const leader = await this.#otherLeader(target.node, sentAt, isOver);
        if (isOver()) return;
        state = leader === null ? "waiting" : "over";
        if (leader !== null) resolve({ ...lostAnswer, leader });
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

  /** The leader, if that is not the `slow` node and it is time to abandon that node. */
  async #otherLeader(slow: NodeAddress, sentAt: number, isOver: () => boolean): Promise<NodeId | null> {
    const calls = this.#calls;
    const { call, shard } = calls;
    const { world } = calls.state;
    const attempts = new Attempts(world, call, shard.name, true);
    const build = () => {
      if (isOver()) throw attempts.problem();
      return whoLeads();
    };
    // An election needs the pings of a majority, so the farther nodes begin theirs now too.
    const others = calls.nearestFirst().filter(({ id }) => id !== slow.id);
    for (const node of others.slice(1)) void calls.probe(node);
    const found = await toAny(calls, attempts, build).catch(nullIfProblem);
    if (found === null || found.answer.leader === slow.id) return null;
    const leftMs = sentAt + PATIENCE * hedgeMsOf(call.env) - world.now();
    if (!this.#isRepeatable && leftMs > 0) await world.sleep(leftMs);
    return found.answer.leader;
  }

  #ask(target: Target, onSlow: () => void): Promise<AnswerOf<R>> {
    const request = this.#request;
    const isWrite = request.kind === "command" || request.kind === "commands";
    const sent = isWrite
      ? { ...request, ...this.#identity, beganAt: this.#beganAt, ...this.#nearest() }
      : request;
    const timeoutMs = this.#attempts.attemptMs(this.#isRepeatable, waitMsOf(request));
    return this.#calls.ask(target, sent, timeoutMs, onSlow);
  }

  /**
   * The member nearest to the client; the first one if several are equally near. Empty if the client's
   * location is not known.
   */
  #nearest(): Pick<CommandRequest, "near"> {
    const [nearest] = this.#calls.call.location === null ? [] : this.#calls.nearestFirst();
    return nearest === undefined ? {} : { near: nearest.id };
  }
}

const whoLeads = () => ({ kind: "leader" }) as const;

/**
 * Whether a request that may have happened can be sent again. The leader refuses an empty change of the
 * members.
 */
function mayRepeat(request: RoutedRequest): boolean {
  if (request.kind === "command") return canRepeat(request.command);
  if (request.kind === "commands") return request.commands.every(canRepeat);
  if (request.kind === "handler" || request.kind === "idle") return true;
  if (request.kind === "split") return request.cancel !== undefined;
  return request.kind === "transfer" || request.change.add.length + request.change.remove.length === 0;
}

/**
 * Whether a late copy of an append could do harm at a leader that has forgotten the other copy. Without a
 * producer it would be stored twice. With a condition it could succeed after the other copy was refused.
 */
function needsWindow({ producer, expectedSeq, fencingToken }: AppendCommand): boolean {
  return producer === null || expectedSeq !== null || fencingToken !== null;
}

/** Whether no caller relies on a refusal of the request. A renewal, for one, is only part of a read. */
function isHarmless(request: RoutedRequest): boolean {
  if (request.kind === "members") return mayRepeat(request);
  if (request.kind !== "command") return false;
  const command: Command = request.command;
  return command.kind === "renew" || (command.kind === "create" && command.isDryRun === true);
}

/** Whether an answer is a success, or a refusal that settles earlier attempts. */
function isSettled(answer: Answer): boolean {
  if (answer.kind === "outcomes") return answer.answers.every(isSettled);
  if (answer.kind !== "outcome") return !("reason" in answer);
  const { outcome } = answer;
  return outcome.kind !== "refused" || settlesEarlierAttempts(outcome.refusal.reason, outcome.refusal);
}

/**
 * The base of the simulated clients. Each subclass uses logs in one way, and records the answers for the
 * checks at the end of the run.
 */

import { NodeClocks } from "../../../src/isolate/time.ts";
import type { Outcome, Refusal } from "../../../src/log/outcome.ts";
import type { Answer, CommandRequest, Failure, Request } from "../../../src/protocol/transport/requests.ts";
import type { Identity } from "../../../src/raft/configuration.ts";
import type { NodeId } from "../../../src/raft/types.ts";
import { Finding } from "../checks/finding.ts";
import { outside } from "../world/base-network.ts";
import type { Bucket } from "../world/bucket.ts";
import type { Machine } from "../world/machine.ts";
import type { Network } from "../world/network.ts";
import type { World } from "../world/world.ts";
import type { Histories } from "./history.ts";

/** What clients share. */
export interface Ground {
  readonly world: World;
  readonly machines: readonly Machine[];
  readonly network: Network;
  readonly bucket: Bucket;
  readonly histories: Histories;
  /** Makes sure that there is a machine for a node that may become a member. */
  hire(identity: Identity): void;
}

/** A client asks, waits for the answer or gives up, thinks, and asks again, until the faults are over. */
export abstract class Client {
  protected readonly ground: Ground;
  #favourite: NodeId = 0;
  readonly #clocks = new NodeClocks();
  /** The node that is nearest, or null if it is unknown. */
  readonly #home: NodeId | null;

  constructor(ground: Ground) {
    this.ground = ground;
    const { random } = ground.world;
    this.#home = random.chance(0.6) ? random.pick(ground.machines).id : null;
  }

  start(): void {
    this.pause(() => this.act());
  }

  protected abstract act(): void;

  protected pause(then: () => void): void {
    const { random, scheduler, plan } = this.ground.world;
    scheduler.after(random.float() * plan.clients.thinkMsMax, () => {
      const { healed, quietUntil } = this.ground.world;
      if (healed) return;
      if (quietUntil <= scheduler.now) then();
      else scheduler.after(quietUntil - scheduler.now, () => this.pause(then));
    });
  }

  /**
   * Mostly the node that is known as the leader, or that answered last; often one that still believes that it
   * leads.
   */
  #chooseMachine(): Machine {
    const { world, machines } = this.ground;
    const choice = world.random.float();
    const known = machines[this.#favourite - 1];
    if (choice < 0.5 && known !== undefined) return known;
    const leaders = choice < 0.8 ? machines.filter((machine) => machine.leads) : [];
    return world.random.pick(leaders.length > 0 ? leaders : machines);
  }

  /**
   * `done` is called once; with null if no answer came in time. `readable` is the last committed entry that
   * the node could read when it answered. The call hangs for `hangsMs` before it is on its way.
   */
  protected ask(
    request: Request,
    done: (answer: Answer | null, readable: number) => void,
    hangsMs = 0,
  ): void {
    const { random, scheduler, plan, coverage } = this.ground.world;
    const { timeoutMsMin, timeoutMsMax } = plan.clients;
    const timeoutMs = timeoutMsMin + random.float() * (timeoutMsMax - timeoutMsMin);
    const machine = this.#chooseMachine();
    // Mostly shorter than the client's own, so that the node's failure arrives in time.
    const nodeTimeoutMs = timeoutMs * (0.2 + random.float());
    const finish = scheduler.firstReply<readonly [Answer, number]>(timeoutMs, (reply) => {
      const [answer, readable] = reply ?? [null, 0];
      coverage.count(`client: ${answer === null ? "no answer" : summaryOf(answer)}`);
      if (answer === null && random.chance(0.5)) this.#favourite = 0;
      if (answer?.kind === "failure") this.#favourite = answer.leader ?? 0;
      done(answer, readable);
    });
    const sentAt = Math.floor(scheduler.now);
    const sent = request.kind === "command" ? this.#placed(request, machine, sentAt) : request;
    const arrive = (): void => {
      const arrivedAt = machine.now();
      machine.request(sent, nodeTimeoutMs, true, (answer, readable) =>
        this.ground.network.travel(machine.id, outside, () => {
          this.#clocks.heard(String(machine.id), {
            sentAt,
            arrivedAt,
            answeredAt: Math.floor(scheduler.now),
          });
          finish([answer, readable]);
        }),
      );
    };
    const send = (): void => this.ground.network.travel(outside, machine.id, arrive);
    if (hangsMs === 0) send();
    else scheduler.after(hangsMs, () => this.ground.world.healed || send());
  }

  /** Asks, looks at the answer if one comes, and then goes on to its next act. */
  protected askOnce(request: Request, answered: (answer: Answer, readable: number) => void): void {
    this.ask(request, (answer, readable) => {
      if (answer !== null) answered(answer, readable);
      this.start();
    });
  }

  /** With all that a Worker says about where and when a command began. */
  #placed(request: CommandRequest, machine: Machine, sentAt: number): CommandRequest {
    const { world, histories } = this.ground;
    const beganAt = this.#clocks.there(String(machine.id), sentAt);
    if (world.plan.clock.isExact) histories.dated(request.command, beganAt ?? Number.POSITIVE_INFINITY);
    return { ...request, beganAt, ...(this.#home !== null && { near: this.#home }) };
  }
}

function summaryOf(answer: Answer): string {
  if (answer.kind === "failure") return answer.reason;
  if (answer.kind !== "outcome") return answer.kind;
  const { outcome } = answer;
  if (outcome.kind === "refused") return `refused, ${outcome.refusal.reason}`;
  return outcome.kind === "appended" && outcome.duplicate ? "appended, duplicate" : outcome.kind;
}

/** Whether a failure says that nothing happened. */
export const isDefinite = (failure: Failure): boolean => failure.reason !== "outcome-unknown";

/** The outcome of a command, or its failure; any other answer is wrong. */
export function outcomeOf(answer: Answer): Outcome | Failure {
  if (answer.kind === "outcome") return answer.outcome;
  if (answer.kind === "failure") return answer;
  throw new Finding("answers", `a command was answered by ${answer.kind}`);
}

export function unexpected(asked: string, refusal: Refusal): never {
  throw new Finding("refusals", `${asked} was refused: ${JSON.stringify(refusal)}`);
}

import type { HandlerHost } from "../../../src/handlers/leader/host.ts";
import { handlerLayer } from "../../../src/handlers/leader/layer.ts";
import { Clocks } from "../../../src/isolate/time.ts";
import { hasSlot, slotOf } from "../../../src/log/slot.ts";
import type { Node } from "../../../src/node/node.ts";
import { roundTripMs } from "../../../src/protocol/platform/round-trips.ts";
import { answerTo } from "../../../src/protocol/transport/answers.ts";
import { askDated } from "../../../src/protocol/transport/dating.ts";
import type { DatedReply } from "../../../src/protocol/transport/request-codec.ts";
import type { NodeAddress, Request } from "../../../src/protocol/transport/requests.ts";
import type { Status } from "../../../src/protocol/transport/status.ts";
import { nullIfUnreachable, TransportError } from "../../../src/protocol/transport/transport-error.ts";
import type { NodeId } from "../../../src/raft/types.ts";
import { noHandlers } from "../../node/no-handlers.ts";
import { noLayer } from "../../node/no-layer.ts";
import type { Machine, Terms } from "../splits/machine.ts";
import { Network } from "../splits/network.ts";
import type { SplitWorld } from "../splits/world.ts";
import { sickCall, sickWayMs } from "../world/sickness.ts";
import { scopedCall } from "./request-scope.ts";
import type { Frame } from "./socket.ts";
import { SocketHost } from "./socket-host.ts";

/** The longest that a call hangs at a cut before it is dropped. */
const hangMsMax = 15_000;

/** The network of splits, with the distances of regions, dated commands, calls that hang, and WebSockets. */
export class ClusterNetwork extends Network {
  /** What runs the handlers of each machine, and watches its steps. Null if the Worker declares none. */
  handlers: {
    hostOf(machine: Machine): HandlerHost;
    stepped(machine: Machine, before: Status | null): void;
  } | null = null;
  readonly #world: SplitWorld;
  readonly #clocks = new Map<string, Clocks>();
  readonly #socketHosts = new Map<Machine, SocketHost>();
  /** Whether a cut holds calls back until it heals, instead of dropping them. */
  readonly #cutsHang: boolean;

  constructor(world: SplitWorld) {
    super(world);
    this.#world = world;
    this.#cutsHang = world.random.chance(0.7);
  }

  override machine(shard: string, id: NodeId): Machine {
    const machine = super.machine(shard, id);
    if (machine.layer === noLayer) machine.layer = handlerLayer(this.handlers?.hostOf(machine) ?? noHandlers);
    return machine;
  }

  /** The nodes that believe that they lead the shard of a name. */
  leadersOf(name: string): readonly Machine[] {
    const ledger = this.oracle.ledgers.find((one) => hasSlot(one.slots(), slotOf(name)));
    return this.machines.filter(({ shard, status }) => shard === ledger?.shard && status?.role === "leader");
  }

  override stepped(machine: Machine, node: Node, before: Status | null): void {
    super.stepped(machine, node, before);
    this.handlers?.stepped(machine, before);
  }

  override call(...[from, to, request, terms, done]: Parameters<Network["call"]>): void {
    if (from === null || (request.kind !== "command" && request.kind !== "commands")) {
      super.call(from, to, request, terms, done);
      return;
    }
    const instance = `${from.name} ${from.instance}`;
    const clocks = this.#clocks.get(instance) ?? new Clocks();
    this.#clocks.set(instance, clocks);
    this.#world.spawn(this.ask(from, clocks, to, request, terms).catch(nullIfUnreachable).then(done));
  }

  /** What `askNode` does in production. Null stands for a Worker. Throws `TransportError`. */
  ask<R extends Request>(from: Machine | null, clocks: Clocks, to: NodeAddress, request: R, terms: Terms) {
    const caller = { clocks, now: () => from?.now() ?? Date.now() };
    return askDated(caller, `${to.shard}/${to.id}`, request, terms.timeoutMs, async (sent, timeoutMs) => {
      const reply = await scopedCall(() =>
        this.#world.promise<DatedReply | null>((resolve) =>
          this.exchange(from, to, sent, { ...terms, timeoutMs }, resolve),
        ),
      );
      if (reply === null) throw new TransportError("no answer");
      return { ...reply, answer: answerTo(request, reply.answer) };
    });
  }

  /** A Worker's call for the status of a node. It hangs while that is down. Throws `TransportError`. */
  async status({ shard, id }: NodeAddress): Promise<Status | null> {
    const machine = this.machine(shard, id);
    const answer = await this.#world.promise<Status | null | "lost">((resolve) => {
      const { there, back } = sickCall(this.#world, null, machine, () => resolve("lost"));
      const serve = (node: Node): void => {
        node.keepAlarm();
        const report = node.report();
        const status = report && {
          ...report,
          measures: { ...node.measures, storageBytes: machine.storage.size() },
        };
        machine.leave(() => back(() => this.travel(machine, null, () => resolve(status))));
      };
      there(() => this.travel(null, machine, () => machine.step(serve)));
    });
    if (answer === "lost") throw new TransportError("no answer");
    return answer;
  }

  /** Opens a WebSocket from a Worker to a node. Throws `TransportError`. */
  async openSocket({ shard, id }: NodeAddress, opening: string, timeoutMs: number): Promise<Response> {
    const machine = this.machine(shard, id);
    const host = this.#socketHosts.get(machine) ?? new SocketHost(machine, this.#world, this);
    this.#socketHosts.set(machine, host);
    const response = await this.#world.promise<Response | null>((resolve) => {
      const settle = this.firstReply(timeoutMs, resolve);
      this.travel(null, machine, () =>
        host.open(opening, (given) => this.travel(machine, null, () => settle(given))),
      );
    });
    if (response === null) throw new TransportError("no answer");
    return response;
  }

  /** Evicts the sleeping nodes that have sockets, and keeps those open. No request may be in flight. */
  hibernate(): void {
    for (const host of this.#socketHosts.values()) host.hibernate();
  }

  /** One direction of a connection. Frames keep their order and wait at a cut. A loss ends the connection. */
  connection(from: Machine | null, to: Machine | null, arrive: (frame: Frame) => void) {
    const world = this.#world;
    const frames: Frame[] = [];
    const deliver = (): void => {
      if (this.isCut(from, to)) world.after(world.timeoutMs / 2, deliver);
      else for (const frame of frames.splice(0)) arrive(frame);
    };
    return (frame: Frame): void => {
      frames.push(world.strikes(world.plan.clients.loss, "socket broken") ? null : frame);
      if (frames.length === 1) world.after(this.#wayMs(from, to) + sickWayMs(from, to), deliver);
    };
  }

  protected override travel(from: Machine | null, to: Machine | null, arrive: () => void): void {
    const world = this.#world;
    const { scheduler, random, plan } = world;
    const { loss } = from === null || to === null ? plan.clients : plan.network;
    if (world.strikes(loss, "message lost")) return;
    const dropAt = this.#cutsHang ? scheduler.now + hangMsMax : 0;
    const deliver = (): void => {
      if (!this.isCut(from, to)) arrive();
      else if (scheduler.now > dropAt) world.coverage.count("fault: message cut off");
      else {
        world.coverage.count("fault: message hangs");
        scheduler.after(random.float() * 2 * world.timeoutMs, deliver);
      }
    };
    scheduler.after(this.#wayMs(from, to), deliver);
  }

  #wayMs(from: Machine | null, to: Machine | null): number {
    const { random, plan } = this.#world;
    const isLate = this.#world.strikes(plan.network.slow, "message late");
    return (
      usualWayMs(from, to) * (0.5 + random.float()) +
      (isLate ? random.float() * plan.network.extraDelayMsMax : 0)
    );
  }
}

/** The mean time of one way. A Worker is equally far from all nodes. */
export function usualWayMs(from: Machine | null, to: Machine | null): number {
  const here = from?.status?.identity.region;
  const there = to?.status?.identity.region;
  return 1 + (here && there ? roundTripMs(here, there) / 2 : 30);
}

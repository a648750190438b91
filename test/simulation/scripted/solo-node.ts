import type { PeerRpc } from "../../../src/node/host.ts";
import type { Node } from "../../../src/node/node.ts";
import type { NodeOptions } from "../../../src/protocol/platform/node-options.ts";
import type { Answer, Request } from "../../../src/protocol/transport/requests.ts";
import { bootstrapIdentity } from "../../../src/raft/configuration.ts";
import type { Message } from "../../../src/raft/messages.ts";
import type { NodeId } from "../../../src/raft/types.ts";
import { ScriptedCluster } from "./cluster.ts";
import type { ScriptedMachine } from "./machine.ts";

/** For a test that takes the messages of `Host.send` itself. */
export const endedRpc: PeerRpc = { isOpen: false, abort: () => {} };

export interface SoloSetup {
  readonly id?: NodeId;
  /** The size of its shard, up to three. By default the node is alone. */
  readonly voters?: number;
  readonly options?: Partial<NodeOptions>;
  /** Changes the machine before the node starts. */
  readonly prepare?: (machine: ScriptedMachine) => void;
}

/**
 * One node of a manual `ScriptedCluster`. The test plays its peers, and decides when its writes are durable.
 *
 * Answers and messages are recorded before the output gate. Otherwise the gate would hide a node that
 * acknowledges an append too early.
 */
export class SoloNode {
  readonly cluster: ScriptedCluster;
  readonly machine: ScriptedMachine;
  readonly sent: Message[] = [];
  /** The requests that it has sent to other nodes. Each of these calls fails at once. */
  readonly forwarded: Request[] = [];

  constructor({ id = 1, voters = 1, options = {}, prepare }: SoloSetup = {}) {
    this.cluster = new ScriptedCluster({ manual: true, regions: [], options });
    const machine = this.cluster.machine(id);
    this.machine = machine;
    machine.gate.isManual = true;
    machine.random = () => 0;
    machine.send = (_to, messages) => {
      this.sent.push(...messages);
      return endedRpc;
    };
    machine.forward = (_to, request, _timeoutMs, answer) => {
      this.forwarded.push(request);
      answer(null);
    };
    machine.ask = (to, ...call) => machine.forward(to.id, ...call);
    prepare?.(machine);
    machine.hire(bootstrapIdentity("main", id, ["weur", "enam", "apac"].slice(0, voters)));
  }

  get node(): Node {
    return this.machine.load();
  }

  /** Messages of peers arrive, each in a call of its own. */
  hear(...messages: readonly Message[]): void {
    for (const message of messages) this.node.receive([message], () => {});
  }

  /** Sends a request without waiting. The list gets the answer when it comes. */
  send(request: Request, timeoutMs = 5_000): Answer[] {
    const answers: Answer[] = [];
    this.node.request(request, timeoutMs, true, (answer) => answers.push(answer));
    return answers;
  }

  /** Sends a request, and lets the disk finish. Returns undefined if the answer needs more than that. */
  ask(request: Request): Answer | undefined {
    const answers = this.send(request);
    this.flush();
    return answers[0];
  }

  /** Makes all writes durable, including those that follow from them. */
  flush(): void {
    while (this.machine.gate.flush());
  }

  /** Lets time pass. Timers run, but the alarm does not fire. */
  pass(ms: number): void {
    this.cluster.pass(ms);
  }

  fireAlarm(afterMs: number): void {
    this.cluster.pass(afterMs);
    this.machine.alarm.fire();
  }

  restart(): void {
    this.cluster.restart(this.machine.name);
  }
}

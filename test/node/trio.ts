import type { Message } from "../../src/core/raft/messages.ts";
import { type NodeId, toIndex } from "../../src/core/raft/types.ts";
import { Node } from "../../src/node/node.ts";
import type { NodeOptions } from "../../src/protocol/platform/node-options.ts";
import type { Answer, Request } from "../../src/protocol/transport/requests.ts";
import { answersOf, FakeHost } from "./fake-host.ts";
import { options as plainOptions } from "./leader.ts";
import { appendTo } from "./storage/fixture.ts";
import type { UnsyncedDatabase } from "./storage/unsynced-database.ts";

/** Something on its way from one node to another. */
interface Call {
  readonly from: NodeId;
  readonly to: NodeId;
  /** None in a request that is forwarded. */
  readonly messages: readonly Message[];
  readonly arrive: (target: Node) => void;
}

/** A host whose messages travel when the test says so. */
class Host extends FakeHost {
  /** Null while the node is dead. */
  node: Node | null = null;
  readonly #id: NodeId;
  readonly #leave: (call: Call) => void;

  constructor(id: NodeId, leave: (call: Call) => void) {
    super();
    this.#id = id;
    this.#leave = leave;
  }

  override send(to: NodeId, messages: readonly Message[]): void {
    const from = this.#id;
    const back = (answers: readonly Message[]): void => {
      if (answers.length === 0) return;
      const arrive = (node: Node): void => node.receive(answers, () => {});
      this.#leave({ from: to, to: from, messages: answers, arrive });
    };
    this.#leave({ from, to, messages, arrive: (node) => node.receive(messages, back) });
  }

  override forward(to: NodeId, request: Request, timeoutMs: number, answer: (answer: Answer) => void): void {
    const from = this.#id;
    const back = (given: Answer): void =>
      this.#leave({ from: to, to: from, messages: [], arrive: () => answer(given) });
    const arrive = (node: Node): void => void node.request(request, timeoutMs, false, back);
    this.#leave({ from, to, messages: [], arrive });
  }
}

/** Three whole nodes with disks that take no time, and the calls between them, which the test delivers or loses. */
export class Trio {
  readonly #hosts = [1, 2, 3].map((id) => new Host(id, (call) => this.#calls.push(call)));
  /** Calls and answers that have left a node, oldest first. */
  #calls: Call[] = [];
  readonly #options: NodeOptions;

  constructor(options: NodeOptions = plainOptions) {
    this.#options = options;
    for (const [i, host] of this.#hosts.entries())
      host.node = host.bootstrap(i + 1, ["weur", "weur", "weur"], options);
    this.settleDisks();
  }

  node(id: NodeId): Node {
    const { node } = this.host(id);
    if (node === null) throw new Error(`node ${id} is dead`);
    return node;
  }

  host(id: NodeId): Host {
    const host = this.#hosts[id - 1];
    if (host === undefined) throw new Error(`there is no node ${id}`);
    return host;
  }

  /** The database of a node, dead or alive. */
  database(id: NodeId): UnsyncedDatabase {
    return this.host(id).database;
  }

  get leader(): NodeId | null {
    const leads = (id: NodeId): boolean => this.host(id).node?.status()?.role === "leader";
    return [3, 2, 1].find(leads) ?? null;
  }

  /** Delivers the calls for which `passes` holds, and what follows from them; all others are lost. A call to a dead node fails. */
  run(passes: (call: Call) => boolean = () => true): void {
    for (let call = this.#calls.shift(); call !== undefined; call = this.#calls.shift()) {
      const target = this.host(call.to).node;
      if (target !== null && passes(call)) call.arrive(target);
      if (target === null) this.host(call.from).node?.unreachable(call.to);
      this.settleDisks();
    }
  }

  /** `id` campaigns first, and wins with the nodes that are alive. */
  elect(id: NodeId, passes?: (call: Call) => boolean): void {
    this.pass(2 * this.#options.electionTimeoutMs);
    this.#fire(id);
    this.run(passes);
  }

  /** Time enough for the next heartbeat of `id`. */
  heartbeat(id: NodeId): void {
    this.pass(this.#options.heartbeatMs);
    this.#fire(id);
    this.run();
  }

  /** Time passes; alarms don't fire. */
  pass(ms: number): void {
    for (const host of this.#hosts) host.pass(ms);
  }

  /** Its memory is lost, and what it had sent and was not delivered. */
  kill(id: NodeId): void {
    this.host(id).node = null;
    this.host(id).forget();
    this.#calls = this.#calls.filter(({ from }) => from !== id);
  }

  restart(id: NodeId): void {
    this.host(id).node = new Node(this.host(id), this.#options);
  }

  /** Asks one node; its answers come into the list. */
  ask(id: NodeId, request: Request): Answer[] {
    const answers = answersOf(this.node(id), request, 60_000);
    this.settleDisks();
    return answers;
  }

  /** What a linearizable reader of the log "a" is told at a node, once that has heard what is committed. */
  read(id: NodeId): Answer | undefined {
    const limits = { recordsMax: 100, bytesMax: 100_000, waitMs: 0 };
    const query = { kind: "page", name: "a", from: { at: "earliest" }, until: null, ...limits } as const;
    const answers = this.ask(id, { kind: "query", query, consistency: "linearizable", minIndex: toIndex(0) });
    this.run();
    if (answers.length === 0 && this.leader !== null) this.heartbeat(this.leader);
    return answers[0];
  }

  settleDisks(): void {
    for (const host of this.#hosts) {
      host.database.markDurable(host.database.written);
      if (host.node !== null) host.flush();
      host.database.markDurable(host.database.written);
    }
  }

  #fire(id: NodeId): void {
    this.host(id).alarmAt = null;
    this.node(id).alarm();
    this.settleDisks();
  }
}

/** An append of one record by a producer: sent twice, it is the same. */
export const once: Request = {
  kind: "command",
  command: appendTo("a", { producer: { id: "p", epoch: 0, seq: 0 } }),
};

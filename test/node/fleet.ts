import type { Message } from "../../src/core/raft/messages.ts";
import type { NodeId } from "../../src/core/raft/types.ts";
import type { HandlerHost, ObjectStore } from "../../src/node/host.ts";
import { Node } from "../../src/node/node.ts";
import type { NodeOptions } from "../../src/protocol/platform/node-options.ts";
import type { Answer, NodeAddress, Request } from "../../src/protocol/transport/requests.ts";
import { FakeHost } from "./fake-host.ts";
import type { MemoryBucket } from "./memory-bucket.ts";
import { noHandlers } from "./no-handlers.ts";

/** How far the clocks move in one step, ms. */
const stepMs = 10;

/** The host of the node with a name such as `main~8/2`. */
class Host extends FakeHost {
  node: Node;
  readonly #name: string;
  readonly #fleet: Fleet;

  constructor(name: string, fleet: Fleet, elapsedMs: number) {
    super();
    this.#name = name;
    this.#fleet = fleet;
    this.archive = fleet.archive && this.#guarding(fleet.archive);
    this.handlers = fleet.handlersOf(name);
    this.pass(elapsedMs);
    this.node = new Node(this, fleet.options);
  }

  /** Runs an event. As in a Durable Object, a node that finds damage starts again. False: it did. */
  guard(event: () => void): boolean {
    try {
      event();
      return true;
    } catch (error) {
      if (!this.node.noteDamage(error)) throw error;
      this.#fleet.restart(this.#name);
      return false;
    }
  }

  #guarding(bucket: ObjectStore): ObjectStore {
    return {
      put: (name, bytes, done) => bucket.put(name, bytes, () => this.guard(done)),
      get: (name, offset, length, done) =>
        bucket.get(name, offset, length, (bytes) => this.guard(() => done(bytes))),
      list: (after, done) => bucket.list(after, (names) => this.guard(() => done(names))),
      remove: (names, done) => bucket.remove(names, (isDone) => this.guard(() => done(isDone))),
    };
  }

  /** Lower numbers campaign first. */
  override random(): number {
    return Number(this.#name.split("/")[1]) / 10;
  }

  override send(to: NodeId, messages: readonly Message[]): void {
    const peer = this.#peer(to);
    const back = (answers: readonly Message[]): void =>
      this.#fleet.carry(peer, this.#name, (node) => node.receive(answers, () => {}));
    this.#fleet.carry(this.#name, peer, (node) => node.receive(messages, back));
  }

  override forward(to: NodeId, ...call: [Request, number, (answer: Answer | null) => void]): void {
    this.#call(this.#peer(to), false, ...call);
  }

  override ask(
    { shard, id }: NodeAddress,
    ...call: [Request, number, (answer: Answer | null) => void]
  ): void {
    this.#call(`${shard}/${id}`, true, ...call);
  }

  #call(
    to: string,
    mayForward: boolean,
    request: Request,
    ms: number,
    answer: (answer: Answer | null) => void,
  ): void {
    const caller = this.node;
    let isOver = false;
    const end = (given: Answer | null): void => {
      if (isOver || caller !== this.node) return;
      isOver = true;
      answer(given);
    };
    this.after(ms + stepMs, () => end(null));
    const back = (given: Answer): void => this.#fleet.carry(to, this.#name, () => end(given));
    this.#fleet.carry(this.#name, to, (node) => node.request(request, ms, mayForward, back));
  }

  #peer(id: NodeId): string {
    return this.#name.replace(/\d+$/, String(id));
  }
}

interface Deployment {
  /** One for each node of `main`. */
  readonly regions?: readonly string[];
  readonly handlersOf?: (node: string) => HandlerHost;
}

/** Whole nodes of any number of shards, with disks that take no time. `main` has three, and node 1 leads it. */
export class Fleet {
  readonly options: NodeOptions;
  readonly archive: MemoryBucket | null;
  readonly handlersOf: (node: string) => HandlerHost;
  /** Whether a call or an answer gets from one node to another. */
  passes: (from: string, to: string) => boolean = () => true;
  /** How long a call or an answer takes between nodes with different numbers, which are in different regions. */
  latencyMs = 0;
  readonly #hosts = new Map<string, Host>();
  readonly #calls: (() => void)[] = [];
  #elapsedMs = 0;

  constructor(options: NodeOptions, archive: MemoryBucket | null = null, deployment: Deployment = {}) {
    const { regions = ["wnam", "enam", "weur"], handlersOf = () => noHandlers } = deployment;
    this.options = options;
    this.archive = archive;
    this.handlersOf = handlersOf;
    for (let id = 1; id <= regions.length; id += 1) {
      const host = this.host(`main/${id}`);
      host.node = host.bootstrap(id, regions, options);
    }
    this.until(() => this.node("main/1").status()?.commitIndex === 1);
  }

  host(name: string): Host {
    const host = this.#hosts.get(name) ?? new Host(name, this, this.#elapsedMs);
    this.#hosts.set(name, host);
    return host;
  }

  node(name: string): Node {
    return this.host(name).node;
  }

  carry(from: string, to: string, arrive: (node: Node) => void): void {
    const go = () =>
      this.#calls.push(() => this.passes(from, to) && this.host(to).guard(() => arrive(this.node(to))));
    if (this.latencyMs === 0 || from.at(-1) === to.at(-1)) go();
    else this.host(from).after(this.latencyMs, go);
  }

  /** The node loses its memory. */
  restart(name: string): void {
    const host = this.host(name);
    host.forget();
    host.node = new Node(host, this.options);
  }

  /** The node loses its storage too. */
  wipe(name: string): void {
    this.#hosts.delete(name);
  }

  /** Changes the database of a node behind its back. */
  damage(name: string, statement: string, ...bindings: readonly (string | number)[]): void {
    const { database } = this.host(name);
    database.sql.exec(statement, ...bindings);
    database.markDurable(database.written);
  }

  /** Asks a node, and lets time pass until it answers or starts again. */
  ask(name: string, request: Request, timeoutMs = 5_000, mayForward = true): Answer {
    const node = this.node(name);
    const answers: Answer[] = [];
    this.host(name).guard(() =>
      node.request(request, timeoutMs, mayForward, (answer) => answers.push(answer)),
    );
    this.until(() => answers.length > 0 || this.node(name) !== node);
    return answers[0] ?? { kind: "failure", reason: "outcome-unknown", leader: null };
  }

  /** Lets calls arrive and time pass until `isReached`, which is checked after each call. Throws after a minute. */
  until(isReached: () => boolean): void {
    for (const end = this.#elapsedMs + 60_000; !isReached(); ) {
      for (const host of this.#hosts.values()) host.guard(() => host.flush());
      this.archive?.settle();
      const call = this.#calls.shift();
      if (call !== undefined) call();
      else if (this.#elapsedMs > end) throw new Error(`never reached: ${isReached}`);
      else if (!isReached()) this.#step();
    }
  }

  pass(ms: number): void {
    const end = this.#elapsedMs + ms;
    this.until(() => this.#elapsedMs >= end);
  }

  #step(): void {
    this.#elapsedMs += stepMs;
    for (const host of [...this.#hosts.values()]) {
      host.guard(() => host.pass(stepMs));
      if (host.alarmAt === null || host.alarmAt > host.now()) continue;
      host.alarmAt = null;
      host.guard(() => host.node.alarm());
    }
  }
}

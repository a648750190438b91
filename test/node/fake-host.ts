import { bootstrapIdentity } from "../../src/core/raft/configuration.ts";
import type { Message } from "../../src/core/raft/messages.ts";
import type { NodeId } from "../../src/core/raft/types.ts";
import type { Host, ObjectStore } from "../../src/node/host.ts";
import { Node } from "../../src/node/node.ts";
import type { Ballast } from "../../src/node/storage/database.ts";
import { SqliteStorage } from "../../src/node/storage/sqlite.ts";
import type { NodeOptions } from "../../src/protocol/platform/node-options.ts";
import type { Answer, NodeAddress, Request } from "../../src/protocol/transport/requests.ts";
import { noHandlers } from "./no-handlers.ts";
import { UnsyncedDatabase } from "./storage/unsynced-database.ts";

interface Timer {
  readonly at: number;
  readonly run: () => void;
}

/** A world that a test moves by hand. */
export class FakeHost implements Host {
  readonly database = new UnsyncedDatabase();
  readonly storage = new SqliteStorage(this.database);
  ballast: Ballast | null = null;
  archive: ObjectStore | null = null;
  handlers = noHandlers;
  readonly trace = null;
  readonly sent: Message[] = [];
  readonly forwarded: Request[] = [];
  /** The nodes that were added to the bootstrap record. */
  readonly recordedIds: NodeId[] = [];
  /** What waits for the disk. */
  readonly syncs: (() => void)[] = [];
  /** When the alarm fires, ms; null when it is not set. */
  alarmAt: number | null = null;
  #now = 1_000_000;
  #timers: Timer[] = [];

  now(): number {
    return this.#now;
  }

  random(): number {
    return 0;
  }

  send(_to: NodeId, messages: readonly Message[]): void {
    this.sent.push(...messages);
  }

  forward(_to: NodeId, request: Request, _timeoutMs: number, answer: (answer: Answer | null) => void): void {
    this.forwarded.push(request);
    answer(null);
  }

  ask(_to: NodeAddress, request: Request, timeoutMs: number, answer: (answer: Answer | null) => void): void {
    this.forward(0, request, timeoutMs, answer);
  }

  updateBootstrapRecord(id: NodeId): void {
    this.recordedIds.push(id);
  }

  sync(done: () => void): void {
    this.syncs.push(done);
  }

  wakeAt(at: number): void {
    this.alarmAt = Math.min(at, this.alarmAt ?? at);
  }

  after(ms: number, run: () => void): () => void {
    const timer = { at: this.#now + ms, run };
    this.#timers.push(timer);
    return () => {
      this.#timers = this.#timers.filter((other) => other !== timer);
    };
  }

  /** Starts node `id` of the new cluster "main" on this host. */
  bootstrap(id: NodeId, regions: readonly string[], options: NodeOptions): Node {
    const node = new Node(this, options);
    node.prepare(bootstrapIdentity("main", id, regions));
    node.start();
    return node;
  }

  /** Timers that have not run. */
  get pending(): number {
    return this.#timers.length;
  }

  /** The wall clock is set back; timers don't notice. */
  setBack(ms: number): void {
    this.#now -= ms;
    this.#timers = this.#timers.map(({ at, run }) => ({ at: at - ms, run }));
  }

  /** The disk has done all that it was asked for. */
  flush(): void {
    for (let done = this.syncs.shift(); done !== undefined; done = this.syncs.shift()) {
      this.database.markDurable(this.database.written);
      done();
    }
  }

  /** The object has lost its memory: what waited in it is gone. */
  forget(): void {
    this.#timers = [];
    this.syncs.length = 0;
  }

  /** Lets time pass; timers run, the alarm does not. */
  pass(ms: number): void {
    this.#now += ms;
    const due = this.#timers.filter(({ at }) => at <= this.#now);
    this.#timers = this.#timers.filter(({ at }) => at > this.#now);
    for (const { run } of due) run();
  }
}

/** Asks a node. Its answers come into the list. */
export function answersOf(node: Node, request: Request, timeoutMs = 5_000, mayForward = true): Answer[] {
  const answers: Answer[] = [];
  node.request(request, timeoutMs, mayForward, (answer) => answers.push(answer));
  return answers;
}

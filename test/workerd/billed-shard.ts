import type { Command } from "../../src/core/log/types.ts";
import { bootstrapIdentity } from "../../src/core/raft/configuration.ts";
import { Alarm } from "../../src/node/alarm.ts";
import type { HandlerHost, Host } from "../../src/node/host.ts";
import { Node } from "../../src/node/node.ts";
import type { Database } from "../../src/node/storage/database.ts";
import { SqliteStorage } from "../../src/node/storage/sqlite.ts";
import { optionsFrom } from "../../src/protocol/platform/node-options.ts";
import type { Definition } from "../../src/runner/definition.ts";
import { Runner } from "../../src/runner/runner.ts";
import { roundTripMs } from "../../src/tools/distance/round-trips.ts";
import { noHandlers } from "../node/no-handlers.ts";
import { Random } from "../simulation/world/random.ts";
import { Scheduler, type Timer } from "../simulation/world/scheduler.ts";

const regions = ["wnam", "enam", "weur"];
const options = optionsFrom({ TIMBERLINE_PLAN: "paid" });
const EPOCH_MS = Date.UTC(2026, 0);
const TABLES_AND_INDEXES = /\b(entries\w*|node|ballast|emptied|schema_version)\b/g;

/** The sum of all three nodes. An alarm that is set counts as a row written. */
export interface Bill {
  rowsRead: number;
  rowsWritten: number;
  alarms: number;
}

/**
 * Three distant nodes with the paid plan's options, in simulated time. Only workerd's SQLite counts rows as
 * they are billed, and code can only use the storage of its own object. So the nodes share one database, in
 * which each has its own tables. Node 1 leads. Handlers must not wait for I/O.
 */
export class BilledShard {
  readonly #scheduler = new Scheduler();
  readonly #random = new Random(1);
  readonly #disk: DurableObjectStorage;
  readonly #handlers: readonly Definition[];
  readonly #nodes = new Map<number, Node>();
  readonly #alarms = regions.map((_, at) => this.#alarmOf(at + 1));
  /** Cursors read lazily, so they are billed after their event. */
  readonly #cursors: Omit<Bill, "alarms">[] = [];
  readonly #invocations: Promise<void>[] = [];
  #bill: Bill = { rowsRead: 0, rowsWritten: 0, alarms: 0 };
  #unanswered = 0;

  private constructor(disk: DurableObjectStorage, handlers: readonly Definition[]) {
    this.#disk = disk;
    this.#handlers = handlers;
  }

  static async start(disk: DurableObjectStorage, handlers: readonly Definition[]): Promise<BilledShard> {
    const shard = new BilledShard(disk, handlers);
    for (const id of [1, 2, 3]) {
      shard.#node(id).prepare(bootstrapIdentity("main", id, regions));
      shard.#node(id).start();
    }
    shard.leader.campaignIfFirst();
    await shard.rest();
    return shard;
  }

  get leader(): Node {
    return this.#node(1);
  }

  /** Sends commands without waiting. If one fails, the test does. */
  send(commands: readonly Command[]): void {
    this.#unanswered += 1;
    this.leader.request({ kind: "commands", commands }, 60_000, false, (answer) => {
      const text = JSON.stringify(answer);
      if (/"(failure|refused)"/.test(text)) throw new Error(text);
      this.#unanswered -= 1;
    });
  }

  async pass(ms: number): Promise<void> {
    const end = this.#scheduler.now + ms;
    do {
      this.#billCursors();
      if (this.#invocations.length > 0) await Promise.all(this.#invocations.splice(0));
    } while (this.#scheduler.nextAt <= end && this.#scheduler.step());
    this.#scheduler.now = end;
  }

  /** Lets time pass until nothing is due for ten seconds, so all nodes are asleep. */
  async rest(): Promise<void> {
    do await this.pass(1_000);
    while (this.#unanswered > 0 || this.#scheduler.nextAt < this.#scheduler.now + 10_000);
  }

  /** Removes the nodes from memory. They must be at rest. */
  evict(): void {
    this.#nodes.clear();
  }

  async billOf(work: () => unknown): Promise<Bill> {
    this.#billCursors();
    this.#bill = { rowsRead: 0, rowsWritten: 0, alarms: 0 };
    await work();
    this.#billCursors();
    return { ...this.#bill };
  }

  #billCursors(): void {
    for (const { rowsRead, rowsWritten } of this.#cursors.splice(0)) {
      this.#bill.rowsRead += rowsRead;
      this.#bill.rowsWritten += rowsWritten;
    }
  }

  readonly #now = (): number => EPOCH_MS + Math.floor(this.#scheduler.now);

  readonly #after = (ms: number, run: () => void): (() => void) => {
    const timer = this.#scheduler.after(ms, run);
    return () => timer.cancel();
  };

  #node(id: number): Node {
    const node = this.#nodes.get(id) ?? new Node(this.#hostOf(id), options);
    this.#nodes.set(id, node);
    return node;
  }

  #hostOf(id: number): Host {
    const unused = (): never => {
      throw new Error("Only Raft's messages travel between these nodes.");
    };
    return {
      storage: new SqliteStorage(this.#databaseOf(id)),
      // A ballast follows the size of its node's own database. It is only rewritten when that doubles.
      ballast: null,
      archive: null,
      trace: null,
      handlers: this.#handlerHost(),
      now: this.#now,
      after: this.#after,
      random: () => this.#random.float(),
      sync: (done) => this.#after(1, done),
      wakeAt: (at) => this.#alarms[id - 1]?.ensure(at, this.#now()),
      send: (to, messages) => {
        const ms = roundTripMs(regions[id - 1] ?? "", regions[to - 1] ?? "") / 2;
        const reply = (answers: typeof messages) =>
          this.#after(ms, () => this.#node(id).receive(answers, () => {}));
        this.#after(ms, () => this.#node(to).receive(messages, reply));
      },
      forward: unused,
      ask: unused,
      updateBootstrapRecord: unused,
      restart: unused,
    };
  }

  #databaseOf(id: number): Database {
    const { sql, kv } = this.#disk;
    const renamed = new Map<string, string>();
    return {
      kv,
      transactionSync: (body) => this.#disk.transactionSync(body),
      sql: {
        exec: (query, ...bindings) => {
          const text = renamed.get(query) ?? query.replace(TABLES_AND_INDEXES, `$&_${id}`);
          renamed.set(query, text);
          const cursor = sql.exec<never>(text, ...bindings);
          this.#cursors.push(cursor);
          return cursor;
        },
        get databaseSize() {
          return sql.databaseSize;
        },
      },
    };
  }

  #alarmOf(id: number): Alarm {
    let timer: Timer | undefined;
    const fire = (): void => {
      this.#bill.alarms += 1;
      alarm.fired();
      this.#node(id).alarm();
    };
    const alarm = new Alarm((at) => {
      this.#bill.rowsWritten += 1;
      timer?.cancel();
      timer = this.#scheduler.after(at - this.#now(), fire);
    }, Infinity);
    return alarm;
  }

  #handlerHost(): HandlerHost {
    const clock = { after: this.#after, now: this.#now };
    const runner = new Runner({
      ...clock,
      env: null,
      pool: options.pool,
      outages: () => 0,
      logError: () => {},
    });
    return {
      ...noHandlers,
      declarations: this.#handlers,
      secret: () => "secret",
      invoke: ({ handler, jobs }, _, report) => {
        const definition = this.#handlers.find(({ name }) => name === handler);
        this.#invocations.push(
          runner.invoke(definition, jobs, (results) => this.#after(2, () => report(results))),
        );
      },
    };
  }
}

/**
 * Simulated time around workerd's SQLite, which alone counts rows as they are billed. Code can only use the
 * storage of its own object. So all nodes share one database, in which each has its own tables.
 */
import type { Binding, Database } from "../../../../src/store/database.ts";
import { Random } from "../../../simulation/world/random.ts";
import { Scheduler } from "../../../simulation/world/scheduler.ts";

const EPOCH_MS = Date.UTC(2027, 0);
const TABLES = /\b(wal|wal_directory|pages|blobs|checkpoint|raft_metadata|node|ballast|schema_version)\b/g;

/** Enough for a runner to end a job, or to see that its next record waits too. */
const MICROTASKS = 400;

/** Between two commits, workerd keeps all writes in one transaction. */
const COMMIT_EVERY_EVENTS = 5_000;

/** The sums of all objects. */
export const noBill = {
  rowsRead: 0,
  /** Each alarm that is set counts as one. */
  rowsWritten: 0,
  /** Those of them in the write-ahead log, and in pages. */
  logRows: 0,
  pageRows: 0,
  /** Those of them that are new. */
  rowsInserted: 0,
  /** Each alarm that fires counts as one. */
  requests: 0,
  alarms: 0,
  activeS: 0,
  /** One that is running counts as a half. */
  checkpoints: 0,
};

export type Bill = Readonly<typeof noBill>;

export function mapBill(amountOf: (item: keyof Bill) => number): Bill {
  const bill = { ...noBill };
  for (const item of Object.keys(bill) as (keyof Bill)[]) bill[item] = amountOf(item);
  return bill;
}

export class BilledWorld {
  readonly sums = { ...noBill };
  readonly disk: DurableObjectStorage;
  readonly #scheduler = new Scheduler();
  readonly #random = new Random(1);
  readonly #awaited: Promise<unknown>[] = [];
  #databases = 0;

  constructor(disk: DurableObjectStorage) {
    this.disk = disk;
  }

  readonly now = (): number => EPOCH_MS + Math.floor(this.#scheduler.now);
  readonly random = (): number => this.#random.float();

  readonly after = (ms: number, run: () => void): (() => void) => {
    const timer = this.#scheduler.after(ms, run);
    return () => timer.cancel();
  };

  /** Like `after`, for code that goes on in promises. */
  readonly resumeAfter = (ms: number, run: () => void): (() => void) =>
    this.after(ms, () => {
      run();
      this.stopUntil(microtasks());
    });

  /** Stops the clock after the current event, until `work` has ended. */
  stopUntil(work: Promise<unknown>): void {
    this.#awaited.push(work);
  }

  get msToNextEvent(): number {
    return this.#scheduler.nextAt - this.#scheduler.now;
  }

  async pass(ms: number): Promise<void> {
    const scheduler = this.#scheduler;
    const end = scheduler.now + ms;
    do {
      if (this.#awaited.length > 0) await Promise.all(this.#awaited.splice(0));
      if (scheduler.events % COMMIT_EVERY_EVENTS === 0) await this.disk.sync();
    } while (scheduler.nextAt <= end && scheduler.step());
    scheduler.now = end;
  }

  /** The tables of the first database end in `_1`, and so on. */
  newDatabase(): Database {
    const { disk } = this;
    const suffix = `_${++this.#databases}`;
    const renamed = new Map<string, string>();
    const meanSize = (): number => Math.ceil(disk.sql.databaseSize / this.#databases);
    const exec = (query: string, ...bindings: Binding[]) => {
      const text = renamed.get(query) ?? query.replace(TABLES, `$&${suffix}`);
      renamed.set(query, text);
      return this.#billed(query, disk.sql.exec<never>(text, ...bindings));
    };
    return {
      kv: disk.kv,
      transactionSync: (body) => disk.transactionSync(body),
      sql: {
        exec,
        get databaseSize() {
          return meanSize();
        },
      },
    };
  }

  /** A cursor has written all its rows at once, but it reads lazily. */
  #billed(query: string, cursor: SqlStorageCursor<never>) {
    const { sums } = this;
    const { rowsWritten, rowsRead } = cursor;
    sums.rowsRead += rowsRead;
    sums.rowsWritten += rowsWritten;
    if (query.startsWith("INSERT")) sums.rowsInserted += rowsWritten;
    if (query.includes(" wal")) sums.logRows += rowsWritten;
    else if (/ (pages|blobs)/.test(query)) sums.pageRows += rowsWritten;
    else if (query.startsWith("UPDATE checkpoint")) sums.checkpoints += 0.5;
    const read = <T>(result: T): T => {
      sums.rowsRead += cursor.rowsRead - rowsRead;
      if (cursor.rowsWritten !== rowsWritten) throw new Error(`A row was written late: ${query}`);
      return result;
    };
    return {
      rowsWritten,
      toArray: () => read(cursor.toArray()),
      one: () => read(cursor.one()),
      raw: () => read([...cursor.raw<never>()]).values(),
    };
  }
}

async function microtasks(): Promise<void> {
  for (let turn = 0; turn < MICROTASKS; turn += 1) await null;
}

/** Bills the time in which an object has a call or a timer in progress. */
export class Activity {
  readonly #world: BilledWorld;
  #open = 0;
  #billedUntil = 0;

  constructor(world: BilledWorld) {
    this.#world = world;
  }

  /** Returns a function that ends the work. Only its first call counts. */
  begin(lingerMs = 0): () => void {
    const { now, sums } = this.#world;
    if (this.#open++ === 0) this.#billedUntil = Math.max(this.#billedUntil, now());
    let isOpen = true;
    return () => {
      if (!isOpen) return;
      isOpen = false;
      this.#open -= 1;
      const ms = Math.max(0, now() + lingerMs - this.#billedUntil);
      this.#billedUntil += ms;
      sums.activeS += ms / 1_000;
    };
  }
}

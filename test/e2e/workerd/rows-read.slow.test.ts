import { env } from "cloudflare:workers";
import { expect, it } from "vitest";
import type { HandlerHost } from "../../../src/handlers/leader/host.ts";
import { handlerLayer } from "../../../src/handlers/leader/layer.ts";
import { endOfJob } from "../../../src/handlers/rules/results.ts";
import { CONSUMER_PREFIX, noLimits } from "../../../src/log/metadata.ts";
import { encodeRecords } from "../../../src/log/records.ts";
import { createCommand, defaultSettings, keepAll } from "../../../src/log/state.ts";
import { MapReads } from "../../../src/log/state-machine/reads.ts";
import { type Command, toSeq } from "../../../src/log/types.ts";
import { NodeTables } from "../../../src/node/database/node-tables.ts";
import { NodeHistory } from "../../../src/node/history.ts";
import type { HostWithLayer } from "../../../src/node/layer/layer.ts";
import { Node } from "../../../src/node/node.ts";
import { nodeOptionsFrom } from "../../../src/protocol/platform/node-options.ts";
import type { Answer, Query, Request } from "../../../src/protocol/transport/requests.ts";
import { bootstrapIdentity } from "../../../src/raft/configuration.ts";
import { toIndex } from "../../../src/raft/types.ts";
import { EXTENT_ROWS } from "../../../src/store/log-rows.ts";
import { StoreMemory } from "../../../src/store/memory.ts";
import { handler } from "../../support/handlers/rules/context.ts";
import { appendTo } from "../../support/node/database/fixture.ts";
import { openStore, storedView } from "../../support/node/database/stored.ts";
import { noHandlers } from "../../support/node/no-handlers.ts";
import { range } from "../../support/range.ts";
import { inObject } from "./bare.ts";

/**
 * A cluster of one node with an archive, on storage that counts rows as they are billed. The test moves its
 * clock.
 */
class Metered {
  node: Node;
  /** These two hold from the next instance of the node on. */
  handlers = noHandlers;
  hasArchive = true;
  readonly #disk: DurableObjectStorage;
  readonly #options = nodeOptionsFrom({ TIMBERLINE_PLAN: "paid" });
  readonly #waiting: (() => void)[] = [];
  #cursors: { readonly rowsRead: number }[] | null = null;
  #now = 1_000_000;

  constructor(disk: DurableObjectStorage) {
    this.#disk = disk;
    const exec = disk.sql.exec.bind(disk.sql);
    disk.sql.exec = (query, ...bindings) => {
      const cursor = exec<never>(query, ...bindings);
      this.#cursors?.push(cursor);
      return cursor;
    };
    this.node = this.open();
    this.node.prepare(bootstrapIdentity("main", 1, ["weur"]));
    this.node.start();
    this.rest();
  }

  open(): Node {
    const nothing = (): void => {};
    const host: HostWithLayer = {
      send: () => ({ isOpen: false, abort: nothing }),
      forward: nothing,
      ask: nothing,
      updateBootstrapRecord: nothing,
      restart: nothing,
      wakeAt: nothing,
      trace: null,
      layer: handlerLayer(this.handlers),
      storage: new NodeTables(this.#disk, new StoreMemory(), this.#options.store),
      ballast: null,
      history: new NodeHistory(),
      archive: this.hasArchive
        ? { put: nothing, get: nothing, remove: nothing, list: (_, done) => done([]) }
        : null,
      now: () => this.#now,
      random: () => 0.5,
      sync: (done) => this.#waiting.push(done),
      after: (ms, run) => {
        // Only the pauses between the steps of a task end. Timeouts never do.
        if (ms <= 10) this.later(run);
        return nothing;
      },
    };
    return new Node(host, this.#options);
  }

  ask(request: Request): Answer | undefined {
    const answers: Answer[] = [];
    this.node.request(request, 1_000, false, (answer) => answers.push(answer));
    this.#flush();
    return answers[0];
  }

  /** Time passes, until the node sleeps. */
  rest(): void {
    do {
      this.#now += 60_000;
      this.node.alarm();
      this.#flush();
    } while (this.node.status()?.asleep !== true);
  }

  /** Moves all keys into pages. Those in memory would cost no read. */
  checkpoint(): void {
    this.rest();
    const { storage, raft, now } = this.node.deps ?? expect.fail("no member");
    storage.store.requestVacuum();
    while (storage.store.step(raft, now(), "nobody"));
  }

  /** The pages, with an empty cache. */
  coldView(): MapReads {
    return new MapReads(openStore(this.#disk).map ?? expect.fail("no map"));
  }

  /** The rows that `work` reads, until the node sleeps again. */
  rowsOf(work: () => void): number {
    this.#cursors = [];
    work();
    this.rest();
    return this.#cursors.reduce((sum, { rowsRead }) => sum + rowsRead, 0);
  }

  /** Runs `event` after the current cycle. */
  later(event: () => void): void {
    this.#waiting.push(event);
  }

  #flush(): void {
    while (this.#waiting.length > 0) this.#waiting.shift()?.();
  }
}

const name = "acme/0";
const settings = { ...defaultSettings, retention: { ...keepAll, ageMs: 86_400_000 } };
const limited = { tenant: "acme/", limits: { ...noLimits, bytes: 1_000_000_000 } };
const append: Request = { kind: "command", command: appendTo(name), ...limited };

const commit = (at: number): Command => ({
  kind: "consumer",
  name,
  consumer: `c${at % 3}`,
  position: at % 2,
  expectedVersion: null,
  holder: null,
  leaseMs: null,
});

const queries: readonly Query[] = [
  { kind: "page", name, from: { at: "earliest" }, until: null, recordsMax: 9, bytesMax: 9_000, waitMs: 0 },
  { kind: "metadata-list", name, prefix: CONSUMER_PREFIX, after: null, limit: 200 },
  { kind: "usage", prefix: name, after: null },
];

it("a leader with 200 logs of a limited tenant and 9,000 commits of positions reads few rows, also after an eviction", () =>
  inObject(({ storage }) => {
    const cluster = new Metered(storage);
    const names = Array.from({ length: 200 }, (_, at) => `acme/${at}`);
    const logs = names.flatMap((log) => [createCommand(log, { settings }), appendTo(log)]);
    cluster.ask({ kind: "commands", commands: logs });
    cluster.ask({ kind: "commands", commands: Array.from({ length: 9_000 }, (_, at) => commit(at)) });
    cluster.checkpoint();
    cluster.ask(append);
    cluster.checkpoint();
    expect(cluster.node.status()?.commitIndex).toBeGreaterThan(9_400);

    for (const isEvicted of [false, true]) {
      const expectRows = (what: string, max: number, work: () => void): void => {
        const rows = cluster.rowsOf(() => {
          if (isEvicted) cluster.node = cluster.open();
          work();
        });
        expect.soft(rows, `${what}, evicted: ${isEvicted}`).toBeLessThanOrEqual(max);
      };
      // A new instance finds the end of its log among the headers of one extent.
      expectRows("status", 40 + (isEvicted ? EXTENT_ROWS : 0), () =>
        expect(cluster.node.measures).not.toBeNull(),
      );
      expectRows("append", 170, () =>
        expect(cluster.ask(append)).toMatchObject({ outcome: { kind: "appended" } }),
      );
      for (const query of queries) {
        const request = { kind: "query", query, consistency: "linearizable", minIndex: toIndex(0) } as const;
        expectRows(query.kind, 170, () =>
          expect(cluster.ask(request)).toMatchObject({ result: { kind: query.kind } }),
        );
      }
    }
  }));

const tenantLogs = env.IS_NIGHTLY ? 100_000 : 5_000;

it(`the first append of a tenant with ${tenantLogs} logs reads few rows, also in a new term`, () =>
  inObject(({ storage }) => {
    const cluster = new Metered(storage);
    cluster.hasArchive = false;
    for (let from = 0; from < tenantLogs; from += 2_500) {
      const commands = range(from, from + 2_500).map((at) => appendTo(`acme/${at}`, { creates: "untyped" }));
      cluster.ask({ kind: "commands", commands });
      cluster.checkpoint();
    }
    const term = cluster.node.status()?.currentTerm ?? 0;
    const limits = { ...limited.limits, logs: tenantLogs };
    for (const elections of [0, 1]) {
      // A node that restarts while it is awake begins a new term.
      for (const _ of range(0, 2 * elections)) cluster.ask(append);
      const rows = cluster.rowsOf(() => {
        cluster.node = cluster.open();
        cluster.rest();
        expect(cluster.ask(append)).toMatchObject({ outcome: { kind: "appended" } });
      });
      expect(rows).toBeLessThanOrEqual(100 + tenantLogs / 250);
      expect(cluster.node.status()?.currentTerm).toBe(term + elections);
      const another = { ...limited, limits, kind: "command", command: createCommand("acme/more") } as const;
      expect(cluster.ask(another)).toMatchObject({ reason: "logs-limit" });
    }
  }));

it("a lone append after an eviction does not read the logs that are not due", () =>
  inObject(({ storage }) => {
    const cluster = new Metered(storage);
    cluster.hasArchive = false;
    const logs = range(0, 300).map((at) => `acme/${at}`);
    const ask = (commands: readonly Command[]) => cluster.ask({ kind: "commands", commands });
    const brief = { ...defaultSettings, retention: { ...keepAll, ageMs: 1 } };
    const records = encodeRecords([{ format: "binary", headers: [], value: new Uint8Array(16_000) }]);
    const batch = { count: 1, records };
    ask(logs.map((log) => createCommand(log, { settings: brief, batch })));
    ask(logs.map((log) => createCommand(log, { settings, existing: "set" })));
    cluster.checkpoint();
    const rows = cluster.rowsOf(() => {
      cluster.node = cluster.open();
      ask([appendTo(name)]);
    });
    expect(storedView(storage).incarnation(name)?.state.earliest).toBe(0);
    expect(rows).toBeLessThan(150);
  }));

it("a list of metadata entries does not read those that were removed long ago", () =>
  inObject(({ storage }) => {
    const cluster = new Metered(storage);
    const set = (key: string, value: Uint8Array | null): Command => ({
      kind: "metadata",
      name,
      key,
      value,
      expectedVersion: null,
    });
    const keys = Array.from({ length: 1_000 }, (_, at) => `k${at}`.padEnd(250, "-"));
    const removed = keys.flatMap((key) => [set(key, Uint8Array.of(1)), set(key, null)]);
    cluster.ask({
      kind: "commands",
      commands: [createCommand(name), ...removed, set("last", Uint8Array.of(1))],
    });
    cluster.checkpoint();
    const query = { kind: "metadata-list", name, prefix: "", after: null, limit: 1 } as const;
    const request = { kind: "query", query, consistency: "local", minIndex: toIndex(0) } as const;
    cluster.node = cluster.open();
    const list = () => expect(cluster.ask(request)).toMatchObject({ result: { entries: [{ key: "last" }] } });
    expect(cluster.rowsOf(list)).toBeLessThan(7);
  }));

it("a list of logs does not read the names of those that were deleted", () =>
  inObject(({ storage }) => {
    const cluster = new Metered(storage);
    const names = Array.from({ length: 1_000 }, (_, at) => `a/${at}`.padEnd(250, "-"));
    const deleted = names.flatMap((log): Command[] => [createCommand(log), { kind: "delete", name: log }]);
    cluster.ask({ kind: "commands", commands: [...deleted, createCommand("b")] });
    cluster.checkpoint();
    const query = { kind: "names", prefix: "", after: null, limit: 1 } as const;
    const request = { kind: "query", query, consistency: "local", minIndex: toIndex(0) } as const;
    cluster.node = cluster.open();
    const list = () => expect(cluster.ask(request)).toMatchObject({ result: { names: ["b"] } });
    expect(cluster.rowsOf(list)).toBeLessThan(7);
  }));

it("keys are listed without reading the rows around them", () =>
  inObject(({ storage }) => {
    const cluster = new Metered(storage);
    const others = range(0, 300).map(
      (at): Command => ({
        kind: "metadata",
        name,
        key: `${at % 3} ${at}`,
        value: new Uint8Array(5_000),
        expectedVersion: null,
      }),
    );
    const commands = [createCommand(name), ...range(0, 300).map(() => appendTo(name)), ...others];
    cluster.ask({ kind: "commands", commands });
    cluster.checkpoint();
    const view = cluster.coldView();
    const listing = { log: toIndex(2), prefix: "1 ", after: "1 5", limit: 3 };
    expect(cluster.rowsOf(() => expect(view.listMetadata(listing)).toHaveLength(3))).toBeLessThan(5);
  }));

it.each([1, 10, 30, 100])("a page reads a few rows, if %i logs take turns", (logs) =>
  inObject(({ storage }) => {
    const cluster = new Metered(storage);
    const commands = range(0, 50 * logs).map((at) =>
      appendTo(`log-${at % logs}`, {
        producer: { id: "p", epoch: 0, seq: Math.floor(at / logs) },
        bytes: 100,
        creates: "untyped",
      }),
    );
    cluster.ask({ kind: "commands", commands });
    cluster.checkpoint();
    const page = { log: toIndex(2), from: toSeq(0), until: toSeq(50), recordsMax: 40, bytesMax: 9_000 };
    const view = cluster.coldView();
    expect(cluster.rowsOf(() => expect(view.batches(page)).toHaveLength(40))).toBeLessThan(5);
  }),
);

it("a new or waking leader with a handler reads about as many rows with 1,000 idle logs as with 100", () =>
  inObject(({ storage }) => {
    const cluster = new Metered(storage);
    let calls = 0;
    const nothing = { outputs: [], timers: [], state: null, results: [], skipped: [], failure: null };
    const invoke: HandlerHost["invoke"] = ({ jobs }, _, report) => {
      calls += jobs.length;
      cluster.later(() =>
        report(jobs.map((job, at) => [at, { kind: "handled", next: endOfJob(job), ...nothing }])),
      );
    };
    // With this size each position is stored at once, so a restart repeats no call.
    const declarations = [{ ...handler, maxBatchSize: 1 }];
    cluster.handlers = { ...noHandlers, declarations, secret: () => "key", invoke };
    // The archiver looks at a page of logs with each alarm, which would blur the count.
    cluster.hasArchive = false;
    cluster.node = cluster.open();
    const fill = (logs: readonly number[]) =>
      cluster.ask({
        kind: "commands",
        commands: logs.map((at) => appendTo(`in/${at}`, { creates: "untyped", bytes: 8_000 })),
      });

    function rowsWith(logs: readonly number[]) {
      fill(logs);
      cluster.checkpoint();
      calls = 0;
      const waking = cluster.rowsOf(() => {
        cluster.node = cluster.open();
        fill([0]);
      });
      const term = cluster.node.status()?.currentTerm ?? 0;
      const elected = cluster.rowsOf(() => {
        fill([0]);
        fill([0]);
        cluster.node = cluster.open();
      });
      expect([calls, cluster.node.status()?.currentTerm]).toEqual([3, term + 1]);
      return { waking, elected };
    }
    rowsWith([0]);
    const few = rowsWith(range(1, 100));
    const many = rowsWith(range(100, 1_000));
    expect(many.waking).toBeLessThan(2 * few.waking);
    expect(many.elected).toBeLessThan(2 * few.elected);
  }));

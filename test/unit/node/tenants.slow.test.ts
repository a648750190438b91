import fc from "fast-check";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { RateLimiter } from "../../../src/isolate/rate-limiter.ts";
import { ALIASES_LOG, TENANTS_LOG } from "../../../src/log/limits.ts";
import {
  APP_SNAPSHOT_KEY,
  encodeLimits,
  ITEM_BYTES,
  noLimits,
  type TenantLimits,
} from "../../../src/log/metadata.ts";
import { aliasCommand } from "../../../src/log/slot.ts";
import { createCommand, defaultSettings } from "../../../src/log/state.ts";
import { MapReads } from "../../../src/log/state-machine/reads.ts";
import type { Command } from "../../../src/log/types.ts";
import { FanOut } from "../../../src/node/reading/fan-out.ts";
import { COUNTERS_MAX, sumUsagePart } from "../../../src/node/reading/usage.ts";
import { Load } from "../../../src/node/requests/load.ts";
import { nodeOptionsFrom } from "../../../src/protocol/platform/node-options.ts";
import type { Answer, Request } from "../../../src/protocol/transport/requests.ts";
import { toIndex } from "../../../src/raft/types.ts";
import { ScriptedCluster } from "../../simulation/scripted/cluster.ts";
import { appendTo, forkOf, snapshotOf } from "../../support/node/database/fixture.ts";
import { storedView } from "../../support/node/database/stored.ts";
import { Leader, options, page } from "../../support/node/leader.ts";
import { Listener } from "./follower.ts";

const roomy = { ...options, requestsMax: 4_096, readersMax: 2_048, uncommittedBytesMax: 16_777_216 };

const command = (sent: Command, tenant = "", limits?: Partial<TenantLimits>): Request => ({
  kind: "command",
  command: sent,
  tenant,
  ...(limits && { limits: { ...noLimits, ...limits } }),
});

const limitOf = (key: string, limits: Partial<TenantLimits>): Command => {
  const value = encodeLimits({ ...noLimits, ...limits });
  return { kind: "metadata", name: TENANTS_LOG, key, value, expectedVersion: null };
};

const consumer = (name: string, id: string): Command => ({
  kind: "consumer",
  name,
  consumer: id,
  position: 0,
  expectedVersion: null,
  holder: null,
  leaseMs: null,
});

/** More than one step of a count takes. */
const manyLogs = Array.from({ length: COUNTERS_MAX + 100 }, (_, at) => createCommand(`m/${at}`));

/** What came of a command, in one word. */
function verdict(answer: Answer | undefined): string | undefined {
  if (answer?.kind !== "outcome") return answer?.kind === "failure" ? answer.reason : answer?.kind;
  return answer.outcome.kind === "refused" ? answer.outcome.refusal.reason : answer.outcome.kind;
}

/** A node that leads alone, with the logs "a" and "b". */
class Shared extends Leader {
  constructor() {
    super({ options: roomy });
    for (const name of [TENANTS_LOG, "b", "a"]) this.command(createCommand(name));
  }

  work(ms: number): void {
    for (let passed = 0; passed < ms; passed += 1) {
      this.pass(1);
      this.flush();
    }
  }

  command(...asked: Parameters<typeof command>): string | undefined {
    const answers = this.send(command(...asked));
    this.flush();
    while (answers.length === 0) this.work(1);
    return verdict(answers[0]);
  }

  get lastIndex() {
    return toIndex(this.node.status()?.lastIndex ?? 0);
  }

  usage(prefix: string) {
    return sumUsagePart({ prefix, after: null }, storedView(this.machine.database));
  }

  flood(request: Request, count: number, timeoutMs = 60_000): Answer[][] {
    const answers = Array.from({ length: count }, () => this.send(request, timeoutMs));
    this.flush();
    return answers;
  }

  workMs(tenant: string): number {
    return this.node.measures?.tenants.find((used) => used.tenant === tenant)?.workMs ?? 0;
  }
}

it("a snapshot counts towards its tenant's bytes with its size, until it is replaced or deleted", () => {
  const node = new Shared();
  node.command(appendTo("a", { count: 3 }));
  const empty = node.usage("a").bytes;
  const save = (before: number, bytes: number) =>
    node.command(snapshotOf("a", before, "x".repeat(bytes)), "a", { bytes: empty + 10_000 });
  expect([save(1, 9_000), save(1, 8_000), save(2, 9_000), save(2, 8_500)]).toEqual([
    "bytes-limit",
    "snapshot",
    "bytes-limit",
    "snapshot",
  ]);
  expect(node.usage("a").bytes - empty - ITEM_BYTES).toBeCloseTo(8_540, -2);
  expect(node.command(consumer("a", "c"), "a", { bytes: empty + 10_000 })).toBe("bytes-limit");
  node.command({ kind: "metadata", name: "a", key: APP_SNAPSHOT_KEY, value: null, expectedVersion: null });
  expect(node.usage("a").bytes).toBe(empty + ITEM_BYTES);
  expect(node.command(consumer("a", "c"), "a", { bytes: empty + 10_000 })).toBe("consumer");
});

describe("the time of a node", () => {
  const floods: readonly (readonly [string, Request])[] = [
    ["appends", command(appendTo("a"), "a")],
    ["reads", { ...page({ at: "earliest" }), tenant: "a" }],
    ["reads at a follower", { kind: "read-index", tenant: "a" }],
  ];

  it.each(floods)("goes to a tenant's %s by its quota, while others are served at once", (_, request) => {
    const node = new Shared();
    const answers = node.flood(request, 600);
    for (const tenant of ["b", ""])
      expect(verdict(node.ask(command(appendTo("b"), tenant)))).toBe("appended");
    const before = node.workMs("a");
    node.work(1_000);
    expect(node.workMs("a") - before).toBeCloseTo(1_000 * roomy.tenantQuota, -1);
    node.work(5_000);
    expect(answers.flat().filter(({ kind }) => kind !== "failure")).toHaveLength(600);
  });

  it("is all a tenant's while it is alone, and the owner never waits", () => {
    const node = new Shared();
    expect(node.flood(command(appendTo("a")), 1_000).flat()).toHaveLength(1_000);
    node.pass(10_000);
    node.flood(command(appendTo("a"), "a"), 1_000);
    const before = node.workMs("a");
    node.work(1_000);
    expect(node.workMs("a") - before).toBeCloseTo(1_000, -1);
  });

  it("keeps the order of appends that wait; one whose time is over is refused, never happens, and leaves nothing behind", () => {
    const node = new Shared();
    const waiting = node.flood(command(appendTo("a"), "a"), 300, 1_000);
    node.work(5_000);
    const answers = waiting.flat();
    const stored = answers.filter((answer) => verdict(answer) === "appended");
    expect(new Set(answers.map(verdict))).toEqual(new Set(["appended", "too-many-requests"]));
    expect(stored).toMatchObject(stored.map((_, start) => ({ outcome: { start } })));
    expect(node.ask(page({ at: "tail" }))).toMatchObject({ result: { tail: stored.length } });
    expect(node.node.status()?.load).toEqual({
      requests: 0,
      readers: 0,
      queuedBytes: 0,
      uncommittedBytes: 0,
    });
  });

  it("is charged for the search that a read of a deleted log makes among its forks", () => {
    const node = new Shared();
    node.command(forkOf("a", "a2"));
    node.command({ kind: "delete", name: "a" });
    expect(node.ask({ ...page({ at: "tail" }), tenant: "a" })).toMatchObject({
      result: { kind: "log-gone" },
    });
    expect(node.workMs("a")).toBeGreaterThan(6);
  });

  it("is not used up by one append that many long polls wait for", () => {
    const node = new Shared();
    const polls = node.flood({ ...page({ at: "tail" }, 30_000), tenant: "a" }, 100);
    node.command(appendTo("a", { bytes: 500_000 }));
    expect(polls.flat().length).toBeLessThan(30);
    node.work(4_000);
    expect(polls.flat()).toMatchObject(polls.map(() => ({ result: { next: 1 } })));
  });

  it("goes to a tenant's live readers by its quota: another tenant's live reader does not wait behind them, and one that left gets nothing", () => {
    const node = new Shared();
    const bounds = { pageRecords: 10, pageBytes: 65_536, roundBytes: 8_388_608, stallMs: 30_000 };
    const fanOut = new FanOut(() => node.node.replica, node.machine, bounds);
    const listen = (tenant: string): Listener => Object.assign(new Listener(node.lastIndex), { tenant });
    const [many, leaving, other] = [Array.from({ length: 200 }, () => listen("a")), listen("a"), listen("b")];
    node.command(appendTo("a", { bytes: 500_000 }));
    for (const listener of [...many, leaving, other]) fanOut.join(listener);
    fanOut.settled();
    node.work(5);
    expect(other.seqs).toEqual([0]);
    expect(many.flatMap(({ seqs }) => seqs).length).toBeLessThan(50);
    fanOut.leave(leaving);
    node.work(5_000);
    expect(many.map(({ seqs }) => seqs)).toEqual(many.map(() => [0]));
    expect(leaving.seqs).toEqual([]);
  });

  it("goes to a user's live reader before the many that another user has in front of it", () => {
    const node = new Shared();
    const bounds = { pageRecords: 10, pageBytes: 65_536, roundBytes: 8_388_608, stallMs: 30_000 };
    const fanOut = new FanOut(() => node.node.replica, node.machine, bounds);
    const listen = (subject: string) => Object.assign(new Listener(node.lastIndex), { tenant: "a", subject });
    const [many, anna] = [Array.from({ length: 200 }, () => listen("eve")), listen("anna")];
    node.command(appendTo("a", { bytes: 500_000 }));
    // All of them begin in the tenant's queue.
    node.node.replica?.limiter.charge({ tenant: "a" }, 130);
    for (const listener of [...many, anna]) fanOut.join(listener);
    fanOut.settled();
    node.work(500);
    expect(anna.seqs).toEqual([0]);
    expect(many.flatMap(({ seqs }) => seqs).length).toBeLessThan(50);
    node.work(5_000);
    expect(many.map(({ seqs }) => seqs)).toEqual(many.map(() => [0]));
  });

  it("is not asked for again, at each commit, for live readers that wait for it", () => {
    const node = new Shared();
    const bounds = { pageRecords: 10, pageBytes: 65_536, roundBytes: 8_388_608, stallMs: 30_000 };
    const fanOut = new FanOut(() => node.node.replica, node.machine, bounds);
    const many = Array.from({ length: 200 }, () =>
      Object.assign(new Listener(node.lastIndex), { tenant: "a" }),
    );
    node.node.replica?.limiter.charge({ tenant: "a" }, 1_000);
    for (const listener of many) fanOut.join(listener);
    fanOut.settled();
    using asked = vi.spyOn(RateLimiter.prototype, "mustWait");
    node.command(appendTo("a"));
    fanOut.settled();
    expect(asked.mock.calls.filter(([{ tenant }]) => tenant === "a")).toEqual([]);
    node.work(5_000);
    expect(many.map(({ seqs }) => seqs)).toEqual(many.map(() => [0]));
  });
});

it.each([
  ["too-many-requests", command(appendTo("a"))],
  ["too-many-readers", page({ at: "tail" }, 30_000)],
  ["busy", command(appendTo("a", { bytes: 10_000 }))],
  ["too-many-calls", { kind: "command", command: appendTo("a"), call: { handler: "bid", waitMs: 1 } }],
] as const)("a user who gets %s has left room for 100 others", (reason, request) => {
  const reported: unknown[] = [];
  const load = new Load(nodeOptionsFrom({}), ({ subject }) => reported.push(subject));
  const send = (subject: string) => {
    const own = { ...request, tenant: "a", subject };
    const refusal = load.refusal(own, 0);
    if (refusal === null) load.admit(own);
    return refusal;
  };
  while (send("eve") === null);
  expect(send("eve")).toBe(reason);
  for (let user = 0; user < 100; user += 1) expect(send(`${user}`)).toBeNull();
  expect(reported).toEqual(["eve", "eve"]);
});

describe("the limits of a tenant", () => {
  it("hold for longer prefixes together, and for no other token, until they are lifted", () => {
    const node = new Shared();
    expect(node.command(createCommand("a/x/1"), "a/x/")).toBe("created");
    node.command(limitOf("a/", { logs: 2 }));
    expect(node.command(createCommand("a/y/1"), "a/y/")).toBe("created");
    expect(node.command(createCommand("a/x/2"), "a/x/", { logs: 100 })).toBe("logs-limit");
    expect(node.command(createCommand("a/x/1"), "a/x/")).toBe("created");
    expect([node.command(createCommand("b/1"), "b/"), node.command(createCommand("a/z"))]).toEqual([
      "created",
      "created",
    ]);
    node.command(limitOf("a/", {}));
    expect(node.command(createCommand("a/x/2"), "a/x/")).toBe("created");
  });

  it("count a log that an append creates, and see the room that a deletion makes", () => {
    const node = new Shared();
    const append = (name: string) => node.command(appendTo(name, { creates: "typed" }), "n/", { logs: 1 });
    expect(["n/1", "n/2", "n/1"].map(append)).toEqual(["appended", "logs-limit", "appended"]);
    node.command({ kind: "delete", name: "n/1" });
    expect(append("n/2")).toBe("appended");
  });

  it("let the appends of one second come at once, and answer a retry of a stored batch", () => {
    const node = new Shared();
    const append = (seq: number) =>
      node.command(appendTo("a", { producer: { id: "p", epoch: 0, seq } }), "a", { appendsPerSecond: 2 });
    expect([0, 1, 2, 1].map(append)).toEqual(["appended", "appended", "appends-limit", "appended"]);
    node.work(500);
    expect([2, 3].map(append)).toEqual(["appended", "appends-limit"]);
  });

  it("are not passed by appends that come together", () => {
    const node = new Shared();
    const answers = node.flood(
      command(appendTo("a", { bytes: 1_000 }), "a", { bytes: ITEM_BYTES + 3_500 }),
      10,
    );
    expect(answers.flat().filter((answer) => verdict(answer) === "appended")).toHaveLength(3);
  });

  it("refuse a new consumer, and let one that exists move", () => {
    const node = new Shared();
    node.command(consumer("a", "old"));
    expect(["new", "old"].map((id) => node.command(consumer("a", id), "a", { bytes: 0 }))).toEqual([
      "bytes-limit",
      "consumer",
    ]);
  });

  it("count records that only a fork still keeps, and deleted names", () => {
    const node = new Shared();
    const batch = appendTo("a", { bytes: 5_000 });
    for (const step of [batch, batch, forkOf("a", "a2"), { kind: "delete", name: "a" } as const])
      node.command(step);
    expect(node.usage("a")).toMatchObject({ logs: 1, bytes: 2 * ITEM_BYTES + 2 * batch.records.length });
    node.command({ kind: "trim", name: "a2", before: 1 });
    expect(node.usage("a").bytes).toBe(2 * ITEM_BYTES + batch.records.length);
    node.command({ kind: "delete", name: "a2" });
    expect(node.usage("a")).toMatchObject({ logs: 0, bytes: 2 * ITEM_BYTES });
  });

  it("give back the consumers of a deleted log, although a fork keeps its records", () => {
    const node = new Shared();
    for (const step of [appendTo("a"), consumer("a", "c"), forkOf("a", "a2")]) node.command(step);
    const { bytes } = node.usage("a");
    node.command({ kind: "delete", name: "a" });
    expect(node.usage("a").bytes).toBe(bytes - ITEM_BYTES);
    node.command({ kind: "delete", name: "a2" });
    expect(node.usage("a").bytes).toBe(2 * ITEM_BYTES);
  });

  it("give back what retention trims", () => {
    const node = new Shared();
    const retention = { ageMs: 1_000, bytes: null, records: null };
    node.command(createCommand("c", { settings: { ...defaultSettings, retention } }));
    const append = () => node.command(appendTo("c", { bytes: 5_000 }), "c", { bytes: 8_000 });
    expect([append(), append()]).toEqual(["appended", "bytes-limit"]);
    for (let second = 0; second < 5; second += 1) {
      node.fireAlarm(1_000);
      node.flush();
    }
    expect(append()).toBe("appended");
  });

  it("count many logs in parts, also those that are made meanwhile, and serve others in between", () => {
    const node = new Shared();
    node.ask({ kind: "commands", commands: manyLogs });
    const waiting = node.send(command(createCommand("m/last"), "m/", { logs: manyLogs.length + 3 }));
    for (const name of ["m/00", "m/z"]) expect(node.command(createCommand(name))).toBe("created");
    expect(waiting).toEqual([]);
    node.work(10);
    expect(waiting.map(verdict)).toEqual(["created"]);
    expect(node.command(createCommand("m/more"), "m/", { logs: manyLogs.length + 3 })).toBe("logs-limit");
  });

  it("see what was freed before a request came, and stop counting although more is freed all the time", () => {
    const node = new Shared();
    node.ask({ kind: "commands", commands: manyLogs });
    node.command(limitOf("m/", { logs: manyLogs.length }));
    const create = (name: string) => node.send(command(createCommand(name), "m/", { logs: manyLogs.length }));
    const first = create("m/x");
    node.command({ kind: "delete", name: "m/0" });
    node.command({ kind: "delete", name: "m/1" });
    const second = create("m/y");
    node.work(50);
    expect([first.length, second.map(verdict)]).toEqual([1, ["created"]]);
    node.command(createCommand("m/full"));
    const third = create("m/z");
    for (let at = 0; at < 20; at += 1) {
      node.command(createCommand(`m/new-${at}`));
      node.work(1);
    }
    expect(third.map(verdict)).toEqual(["logs-limit"]);
  });

  it("refuse an append exactly if a new count says so, whatever happened before", () => {
    const name = fc.constantFrom("t/1", "t/2", "t/3");
    const step = fc.oneof(
      name.map((log) => createCommand(log)),
      name.map((log): Command => ({ kind: "delete", name: log })),
      fc.tuple(name, name).map(([source, fork]) => forkOf(source, fork)),
      fc.tuple(name, fc.nat(4)).map(([log, before]): Command => ({ kind: "trim", name: log, before })),
      fc.tuple(name, fc.nat(1)).map(([log, id]) => consumer(log, `${id}`)),
      { weight: 4, arbitrary: fc.tuple(name, fc.nat(3_000)).map(([log, bytes]) => appendTo(log, { bytes })) },
    );
    const steps = fc.array(fc.tuple(step, fc.constantFrom("t/", "t/", "")), { minLength: 40, maxLength: 60 });
    const holds = fc.property(steps, (all) => {
      const node = new Shared();
      node.command(limitOf("t/", { bytes: 8_000 }));
      for (const [sent, tenant] of all) {
        const { bytes } = node.usage("t/");
        const got = node.command(sent, tenant);
        if (sent.kind !== "append" || tenant === "" || got?.startsWith("log-")) continue;
        expect(got).toBe(bytes + sent.records.length > 8_000 ? "bytes-limit" : "appended");
      }
    });
    fc.assert(holds, { numRuns: 30 });
  });

  it("are not brought back by a late command", () => {
    const node = new Shared();
    const late = {
      kind: "command",
      command: limitOf("a", { logs: 0 }),
      beganAt: node.machine.now(),
    } as const;
    node.work(10);
    node.command(limitOf("a", {}));
    expect(verdict(node.ask(late))).toBe("overtaken");
  });

  it("hold through a follower, and count what was added while another node led", () => {
    const cluster = new ScriptedCluster({ manual: true, options: roomy });
    const send = (...asked: Parameters<typeof command>) => {
      const answers = cluster.send(3, command(...asked));
      cluster.deliver();
      return verdict(answers[0]);
    };
    const lead = (to: number): void => {
      cluster.ask(3, { kind: "transfer", to });
      expect(cluster.leader()).toBe(to);
    };
    cluster.elect(1);
    send(createCommand(TENANTS_LOG));
    send(limitOf("a/", { logs: 2 }));
    expect(send(createCommand("a/1"), "a/")).toBe("created");
    lead(2);
    expect(send(createCommand("a/2"), "a/")).toBe("created");
    lead(1);
    expect(send(createCommand("a/3"), "a/")).toBe("logs-limit");
  });
});

it("a log forgets its deleted forks, but for one that another fork still needs", () => {
  const node = new Shared();
  const source = node.lastIndex;
  const remove = (name: string): Command => ({ kind: "delete", name });
  const forksAfter = (...steps: readonly Command[]) => {
    for (const step of steps) node.command(step);
    for (let second = 0; second < 60; second += 1) {
      node.fireAlarm(1_000);
      node.flush();
    }
    return [...storedView(node.machine.database).forksOf(source)];
  };
  const forks = [forkOf("a", "x"), forkOf("a", "y"), forkOf("y", "z")];
  expect(forksAfter(appendTo("a"), ...forks, ...["x", "y", "a"].map(remove))).toHaveLength(1);
  const read = page({ at: "earliest" });
  expect(node.ask({ ...read, query: { ...read.query, name: "z" } } as Request)).toMatchObject({
    result: { next: 1 },
  });
  expect(forksAfter(remove("z"))).toEqual([]);
});

describe("many forks at the end of a long chain", () => {
  const [depth, width] = [20, 50];

  function family() {
    const node = new Shared();
    for (const step of [createCommand("f/0"), appendTo("f/0", { count: 2 })]) node.command(step);
    node.command({ kind: "trim", name: "f/0", before: 1 });
    for (let at = 1; at < depth + width; at += 1)
      node.command(forkOf(`f/${Math.min(at, depth) - 1}`, `f/${at}`));
    const looks = vi.spyOn(MapReads.prototype, "forksOf");
    onTestFinished(() => looks.mockRestore());
    return { node, looks: () => looks.mock.calls.length };
  }

  it("are not looked at by a count", () => {
    const { node, looks } = family();
    expect([node.usage("f/").logs, looks()]).toEqual([depth + width, 0]);
  });

  it.each([1, depth + width])("are not looked at for each source when %i logs are deleted", (count) => {
    const { node, looks } = family();
    for (let at = 1; at <= count; at += 1) node.command({ kind: "delete", name: `f/${depth + width - at}` });
    for (let second = 0; second < 60; second += 1) {
      node.fireAlarm(1_000);
      node.flush();
    }
    expect(looks()).toBeGreaterThan(0);
    expect(looks()).toBeLessThan(5 * (depth + width));
  });
});

describe("an alias", () => {
  const alias = (name: string): Command => aliasCommand(name, 0x8000);

  it("counts towards the bytes of the tenant whose prefix its name has, and is refused at the limit", () => {
    const node = new Shared();
    node.command(createCommand(ALIASES_LOG));
    node.command(limitOf("t/", { bytes: 2 * ITEM_BYTES }));
    node.command(alias("u/1"));
    const verdicts = ["t/1", "t/2", "t/3"].map((name) => node.command(alias(name), "t/"));
    expect(verdicts.map((one) => one === "bytes-limit")).toEqual([false, false, true]);
    expect(node.usage("t/")).toMatchObject({ logs: 0, bytes: 2 * ITEM_BYTES });
    expect(node.command(createCommand("t/4"), "t/")).toBe("bytes-limit");
  });

  it("is counted once, among logs that don't fit into one part", () => {
    const node = new Shared();
    const logs = manyLogs.slice(COUNTERS_MAX / 2);
    const aliases = logs.map(({ name }) => alias(`${name}a`));
    node.ask({ kind: "commands", commands: [createCommand(ALIASES_LOG), ...logs, ...aliases] });
    const first = node.usage("m/");
    const second = sumUsagePart({ prefix: "m/", after: first.next }, storedView(node.machine.database));
    expect([first.next === null, second.next]).toEqual([false, null]);
    expect([first.logs + second.logs, first.bytes + second.bytes]).toEqual([
      logs.length,
      2 * logs.length * ITEM_BYTES,
    ]);
  });
});

import { beforeEach, describe, expect, it, vi } from "vitest";
import type { LogEntry } from "../../../src/log/types.ts";
import type { Request } from "../../../src/protocol/transport/requests.ts";
import { FIRST_FORMAT, NEWEST_FORMAT } from "../../../src/raft/format.ts";
import { toIndex } from "../../../src/raft/types.ts";
import { HandlerApp } from "../../support/handlers/leader/handler-app.ts";
import { append, create, Leader } from "../../support/node/leader.ts";
import { batch, doing, filled, high, low, newNodes, stepOf } from "../../support/node/splitting.ts";

// The program of these tests is a later one, whose deletions need a second format. In one test, so
// does what handlers write.
const formats = vi.hoisted(() => ({ metadata: 1 }));
vi.mock("../../../src/raft/format.ts", () => ({ FIRST_FORMAT: 1, NEWEST_FORMAT: 2 }));
vi.mock("../../../src/log/format-of.ts", () => ({
  requiredFormat: ({ kind }: LogEntry) =>
    kind === "metadata" ? formats.metadata : kind === "delete" ? 2 : 1,
  get TRANSACTION_FORMAT() {
    return formats.metadata;
  },
}));

beforeEach(() => {
  formats.metadata = 1;
});

const deletion: Request = { kind: "command", command: { kind: "delete", name: "a" } };

/** Node 3 holds everything too. */
function hearThird(leader: Leader, format: number): void {
  const { lastIndex = 0, currentTerm: term = 0 } = leader.node.status() ?? {};
  const said = { round: 0, matchIndex: toIndex(lastIndex), asleep: false, hasReaders: false };
  leader.hear({ type: "AppendEntriesAccepted", from: 3, to: 1, term, ...said, storageBytes: 0, format });
}

describe("while a node knows only the first format,", () => {
  it("a command that needs the second is refused, and taken once the node knows it", () => {
    const leader = new Leader({ voters: 3 });
    leader.ask(create);
    leader.acknowledge();
    hearThird(leader, FIRST_FORMAT);
    const before = leader.node.status()?.lastIndex;
    const refused = { kind: "failure", reason: "upgrade-in-progress" };
    expect(leader.send(deletion)).toMatchObject([refused]);
    expect(leader.node.status()?.lastIndex).toBe(before);

    hearThird(leader, NEWEST_FORMAT);
    const deleted = leader.send(deletion);
    leader.flush();
    leader.acknowledge();
    expect(deleted).toMatchObject([{ kind: "outcome", outcome: { kind: "deleted" } }]);
    expect(leader.node.status()?.configuration.format).toBe(NEWEST_FORMAT);
  });

  it("all that it knows goes on", () => {
    const leader = new Leader({ voters: 3 });
    leader.acknowledge();
    hearThird(leader, FIRST_FORMAT);
    const answers = [create, append()].map((request) => leader.send(request));
    leader.flush();
    leader.acknowledge();
    leader.flush();
    leader.acknowledge();
    expect(answers).toMatchObject([[{ kind: "outcome" }], [{ kind: "outcome" }]]);
    expect(leader.node.status()?.configuration.format).toBe(FIRST_FORMAT);
  });
});

it.each([
  ["never", FIRST_FORMAT],
  ["before the split", NEWEST_FORMAT],
  ["during the copy", NEWEST_FORMAT],
])("a new shard has its source's format, if that was raised: %s", (when, format) => {
  const cluster = filled();
  const raise = () => cluster.ask(1, doing({ kind: "delete", name: low }));
  if (when === "before the split") raise();
  cluster.isolate("main~8/3");
  cluster.ask(1, { kind: "split" });
  cluster.pass(50);
  if (when === "during the copy") raise();
  cluster.heal();
  const formats: unknown[] = [];
  for (const node of newNodes) {
    cluster.until(() => cluster.node(node).status()?.phase === "started");
    formats.push(cluster.node(node).configuration?.format);
  }
  expect(formats).toEqual([format, format, format]);
  cluster.until(() => stepOf(cluster) === undefined);
  expect(cluster.ask("main~8/1", batch(high, 3))).toMatchObject({ outcome: { start: 3 } });
});

describe("with a handler,", () => {
  /** Node 3 reports the first format until the test calls `upgrade`. */
  async function withOldNode() {
    const app = new HandlerApp();
    const machine = app.cluster.machine(3);
    const receive = machine.receive.bind(machine);
    machine.receive = (messages, reply) =>
      receive(messages, (answers) =>
        reply(answers.map((one) => ("format" in one ? { ...one, format: FIRST_FORMAT } : one))),
      );
    await app.deploy({}, ({ json }, { emit }) => emit("later", { json }, { delay: 5_000 }));
    app.append("in/a", 1);
    await app.pass(1_000);
    const upgrade = async (): Promise<void> => {
      machine.receive = receive;
      app.append("other", 0);
      await app.pass(10_000);
    };
    return { app, upgrade, format: () => app.cluster.node(1).configuration?.format };
  }

  it("a deletion is refused until all nodes know its format", async () => {
    const { app, upgrade, format } = await withOldNode();
    const request = doing({ kind: "delete", name: "in/a" });
    expect(app.ask(request)).toMatchObject({ reason: "upgrade-in-progress" });
    await upgrade();
    expect(format()).toBe(FIRST_FORMAT);
    expect(app.ask(request)).toMatchObject({ outcome: { kind: "deleted" } });
    expect(format()).toBe(NEWEST_FORMAT);
  });

  it("outputs and timers wait until all nodes know their format, and are then stored once", async () => {
    const { app, upgrade, format } = await withOldNode();
    formats.metadata = 2;
    app.append("in/a", 2);
    const alarms = (): number => app.cluster.node(1).status()?.counters.alarms ?? 0;
    const before = alarms();
    await app.pass(10_000);
    expect(alarms() - before).toBeLessThan(100);
    expect([app.read(), app.read("later"), format()]).toEqual([[1], [], FIRST_FORMAT]);
    await upgrade();
    expect([app.read(), app.read("later"), format()]).toEqual([[1, 2], [1, 2], NEWEST_FORMAT]);
  });
});

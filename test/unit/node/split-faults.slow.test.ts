import { beforeEach, describe, expect, test, vi } from "vitest";
import { pack } from "../../../src/base/packed.ts";
import { schema } from "../../../src/log/state-machine/schema.ts";
import type { PulledPart, Request } from "../../../src/protocol/transport/requests.ts";
import { toIndex } from "../../../src/raft/types.ts";
import type { ScriptedCluster } from "../../simulation/scripted/cluster.ts";
import { appendTo } from "../../support/node/database/fixture.ts";
import {
  type Change,
  containing,
  lostRow,
  storedBatches,
  withKey,
  wrongBit,
} from "../../support/node/database/stored.ts";
import {
  asking,
  batch,
  damageAt,
  described,
  doing,
  filled,
  grow,
  high,
  isInitialized,
  low,
  newNodes,
  options,
  split,
  splitPoints,
  splitWithout,
  stepOf,
} from "../../support/node/splitting.ts";

beforeEach(() => void vi.spyOn(console, "error").mockReturnValue());

describe("a new node", () => {
  test("that has lost its storage is not initialized again by a late call, because it may have voted", () => {
    const cluster = filled();
    const machine = cluster.machine("main/1");
    const [ask, calls] = [machine.ask.bind(machine), new Map<number, Request>()];
    machine.ask = (to, request, ...rest) => {
      calls.set(to.id, calls.get(to.id) ?? request);
      ask(to, request, ...rest);
    };
    splitWithout(cluster, ["main~8/3"]);
    expect(cluster.ask("main~8/1", batch(high, 3))).toMatchObject({ outcome: { start: 3 } });
    cluster.wipe("main~8/2");
    expect(cluster.ask("main~8/2", calls.get(2) as Request)).toMatchObject({ state: "abandoned" });
    cluster.pass(1_000);
    expect(isInitialized(cluster, "main~8/2")).toBe(false);
  });

  test("holds no more bytes until its initialization than a member would, and leaves room for other tenants", () => {
    const cluster = filled();
    splitWithout(cluster, newNodes);
    const send = (tenant: string, bytes: number) =>
      cluster.send("main~8/1", { ...doing(appendTo(high, { bytes })), tenant });
    const large = options.uncommittedBytesMax / 5;
    const answers = [send("a", large), send("a", large), send("a", large), send("b", 4)];
    cluster.pass(0);
    expect(answers).toMatchObject([[], expect.anything(), [{ reason: "not-leader" }], []]);
    cluster.heal();
    cluster.until(() => answers.every(({ length }) => length > 0));
    expect(answers[3]).toMatchObject([{ outcome: { kind: "appended" } }]);
  });
});

const damages: [string, Change][] = [
  ["a wrong bit", wrongBit],
  ["a lost row", lostRow],
];

test.each(damages)(
  "an old follower with %s among its pages finds it in the scan, and the next split succeeds",
  (_, change) => {
    const cluster = filled();
    for (let count = 0; count < 3; count += 1) cluster.ask("main/1", doing(appendTo(high, { bytes: 700 })));
    cluster.pass(150);
    cluster.compact(2);
    const log = cluster.node(2).deps?.storage.committed.incarnation(high)?.id ?? toIndex(0);
    cluster.damageRows(2, withKey(schema.batches(log).at(5).key), change);
    cluster.ask("main/1", { kind: "split" });
    cluster.until(() => damageAt(cluster, "main/2") !== undefined);
    cluster.until(() => cluster.node(1).configuration?.voters.join() === "1,3,4");
    cluster.pass(100);
    expect(cluster.ask("main/1", { kind: "split" })).toMatchObject({ at: 0x8001 });
    cluster.until(() => stepOf(cluster) === undefined);
    for (const id of [1, 2, 3])
      expect(storedBatches(cluster.machine(`main~8001/${id}`).database)).toHaveLength(6);
  },
);

test.each(damages)("an old follower with %s in its log causes no new node to be abandoned", (_, change) => {
  const cluster = filled();
  splitWithout(cluster, newNodes);
  cluster.pass(100);
  cluster.damageRows("main/2", containing("g#32768:split"), change);
  cluster.restart("main/2");
  cluster.heal();
  const until = cluster.now + 4_000;
  for (const machine of newNodes.map((node) => cluster.machine(node))) {
    const ask = machine.ask.bind(machine);
    machine.ask = (to, request, ms, done) =>
      to.id === 2 || machine.now() >= until ? ask(to, request, ms, done) : done(null);
  }
  cluster.until(() => newNodes.every((node) => isInitialized(cluster, node)));
  expect(cluster.ask("main~8/1", described(high))).toMatchObject({ result: { tail: 3 } });
});

describe("if a member is replaced during the copy", () => {
  function copying(leader: number): ScriptedCluster {
    const cluster = filled();
    cluster.network.passes = (_, to) => to !== "main~8/3";
    cluster.ask("main/1", { kind: "split" });
    grow(cluster, "main/1", [4]);
    cluster.ask("main/1", { kind: "transfer", to: leader });
    cluster.until(() => cluster.node(`main/${leader}`).status()?.role === "leader");
    cluster.pass(100);
    cluster.ask(`main/${leader}`, { kind: "members", change: { add: [], remove: [1], expectedIndex: null } });
    cluster.pass(100);
    cluster.heal();
    cluster.until(() => stepOf(cluster, `main/${leader}`) === undefined);
    return cluster;
  }

  test("the new node in the leader's region leads first", () => {
    expect(copying(2).node("main~8/2").status()?.role).toBe("leader");
  });

  test("a leader that joined after the plan completes the split, and the new shard keeps its own members", () => {
    const cluster = copying(4);
    expect(cluster.node("main/4").status()?.splitPoints).toEqual(splitPoints);
    expect(cluster.node("main~8/1").configuration?.voters).toEqual([1, 2, 3]);
  });
});

function emptied(part: PulledPart): PulledPart {
  const data = pack([]);
  if (part.kind === "chunk") return { ...part, chunk: { ...part.chunk, data } };
  return part.kind === "entries" ? { ...part, entries: part.entries.map((one) => ({ ...one, data })) } : part;
}

test("a new node drops chunks and entries whose checksums are wrong", () => {
  const cluster = filled();
  const machine = cluster.machine("main~8/1");
  const ask = machine.ask.bind(machine);
  const seen = new Set<string>();
  machine.ask = (to, request, ms, done) =>
    ask(to, request, ms, (answer) => {
      if (answer?.kind !== "result" || answer.result.kind !== "pulled") return done(answer);
      const { part } = answer.result;
      const isNew = !seen.has(JSON.stringify(part));
      seen.add(JSON.stringify(part));
      done({ ...answer, result: { kind: "pulled", part: isNew ? emptied(part) : part } });
    });
  split(cluster);
  expect(cluster.ask("main~8/1", described(high))).toMatchObject({ result: { tail: 3 } });
});

describe.each(damages)("a leader with %s where its steps are", (_, change) => {
  function compacted(): ScriptedCluster {
    const cluster = filled();
    split(cluster);
    cluster.pass(1_000);
    cluster.compact(1);
    return cluster;
  }

  function damaged(cluster = compacted()): ScriptedCluster {
    cluster.damageRows(1, ({ items }) => items.some(([key]) => key.includes("g#")), change);
    return cluster;
  }

  test("takes no record of a moved log, and another one leads", () => {
    const cluster = damaged();
    cluster.restart("main/1");
    expect(cluster.ask("main/1", batch(high, 3))).toMatchObject({ reason: "not-leader" });
    cluster.until(() => cluster.node("main/2").status()?.role === "leader");
    expect(cluster.ask("main/2", batch(high, 3))).toMatchObject({ reason: "moved", splitPoints });
    expect(cluster.ask("main/2", batch(low, 3))).toMatchObject({ outcome: { start: 3 } });
  });

  test("plans no split", () => {
    const cluster = damaged();
    const { lastIndex } = cluster.node("main/1").status() ?? {};
    expect(cluster.ask("main/1", { kind: "split" })).toMatchObject({ kind: "failure" });
    expect(cluster.node("main/1").status()).toMatchObject({ lastIndex, damage: expect.any(String) });
  });

  test("gives no copy to an added member", () => {
    const cluster = compacted();
    // Any earlier, and the leader could find the damage before it adds the member.
    cluster.network.passes = (_, to) => {
      if (to === "main/4") damaged(cluster).heal();
      return true;
    };
    grow(cluster, "main/1", [4], "main/2");
    expect(damageAt(cluster, "main/1")).toBeDefined();
    expect(cluster.node("main/4").status()).toMatchObject({ splitPoints });
  });
});

test("a member in the middle of a snapshot knows no split, and still serves no log that has moved", () => {
  const cluster = filled();
  split(cluster);
  cluster.isolate(3);
  for (const seq of [3, 4]) cluster.ask("main/1", batch(low, seq));
  cluster.compact(1, 2);
  cluster.heal();
  cluster.until(() => cluster.node(3).deps?.storage.isComplete === false);
  const requests = [batch(high, 3), asking({ kind: "describe", name: high }, "local")];
  const answers = requests.map((request) => cluster.send(3, request));
  cluster.until(() => answers.flat().length === 2);
  for (const answer of answers.flat()) expect(answer).toMatchObject({ reason: "moved", splitPoints });
});

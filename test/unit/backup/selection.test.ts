import { describe, expect, it } from "vitest";
import { type BackupContents, type RestoreSelection, selectOneLog } from "../../../src/backup/contents.ts";
import type { BackupReplayOptions } from "../../../src/backup/replay.ts";
import { appSnapshotOf, consumerKey, decodeConsumer } from "../../../src/log/metadata.ts";
import { decodeRecords } from "../../../src/log/records.ts";
import { createCommand, defaultSettings } from "../../../src/log/state.ts";
import type { Command } from "../../../src/log/types.ts";
import { evaluateQuery } from "../../../src/node/reading/queries.ts";
import { backUp, stepsFrom, take } from "../../support/backup/rounds.ts";
import { SmallShard } from "../../support/backup/small-shard.ts";
import { run } from "../../support/log/state-machine/machine.ts";
import { appendTo, forkOf, snapshotOf } from "../../support/node/database/fixture.ts";

const consume = (name: string, position: number): Command => {
  const rest = { expectedVersion: null, holder: "h", leaseMs: 60_000 };
  return { kind: "consumer", name, consumer: "c", position, ...rest };
};

/** What happens each second. */
const history: readonly (readonly Command[])[] = [
  [createCommand("a"), appendTo("a", { count: 3, fill: 1 }), appendTo("a", { count: 3, fill: 2 })],
  [forkOf("a", "b", 4), appendTo("b", { count: 2, fill: 3 })],
  [consume("a", 5), { kind: "trim", name: "b", before: 2 }],
  [appendTo("a", { fill: 4, writerSeq: "w" }), { kind: "close", name: "a", producer: null }],
  [createCommand("c", { settings: { ...defaultSettings, ttlS: 1 } })],
];

function lived(): SmallShard {
  const machine = new SmallShard();
  for (const [second, commands] of history.entries()) run(machine, commands, { now: 1_000 * (second + 1) });
  return machine;
}

async function restored(
  options: Partial<BackupReplayOptions> = {},
  select?: (contents: BackupContents) => RestoreSelection,
): Promise<SmallShard> {
  const copy = new SmallShard();
  take(copy, await stepsFrom(await backUp(lived()), options, select));
  return copy;
}

const range = { kind: "page", until: null, recordsMax: 99, bytesMax: 9_999, waitMs: 0 } as const;
const fromSnapshot = (name: string) => ({ ...range, name, from: { at: "snapshot" } }) as const;

/** The first byte of each record, by position. */
function recordsOf(machine: SmallShard, name: string): unknown {
  const page = evaluateQuery({ ...range, name, from: { at: "earliest" } }, machine.view);
  if (page.kind !== "page") return page.kind;
  const records = page.batches.flatMap(({ start, count, records: bytes }) =>
    decodeRecords(bytes)
      .slice(0, count)
      .map(({ value }, at) => [start + at, value[0]]),
  );
  return Object.fromEntries(records.filter(([seq = 0]) => seq >= page.earliest));
}

function consumerOf(machine: SmallShard, name: string): unknown {
  const view = machine.view;
  const metadata = view.metadata(view.incarnation(name)?.id ?? machine.lastIndex, consumerKey("c"));
  return metadata && decodeConsumer(metadata.value);
}

it("a restored log knows the producer whose batch created it", async () => {
  const [machine, copy] = [new SmallShard(), new SmallShard()];
  const first = appendTo("a", { creates: "typed", fill: 7, producer: { id: "p", epoch: 0, seq: 0 } });
  run(machine, [first]);
  take(copy, await stepsFrom(await backUp(machine)));
  run(copy, [{ ...first, records: appendTo("a", { fill: 8 }).records }]);
  expect(recordsOf(copy, "a")).toEqual({ 0: 7 });
});

describe("one log of a backup", () => {
  const one = (from: string, name: string) => (contents: BackupContents) => {
    const selection = selectOneLog(contents, from, name);
    if (selection === null) throw new Error(`no ${from}`);
    return selection;
  };

  it("comes back under another name, without the others", async () => {
    const copy = await restored({}, one("a", "x"));
    expect(recordsOf(copy, "x")).toEqual(recordsOf(lived(), "a"));
    expect(consumerOf(copy, "x")).toEqual({ position: 5, lease: null });
    expect(recordsOf(copy, "a")).toBe("log-not-found");
  });

  it("has its source's records if it is a fork, and needs it no more", async () => {
    const copy = await restored({}, one("b", "x"));
    expect(recordsOf(copy, "x")).toEqual({ 2: 1, 3: 2, 4: 3, 5: 3 });
    expect(copy.view.incarnation("x")?.state).toMatchObject({
      fork: null,
      start: 2,
      earliest: 2,
    });
  });

  it("does not pass for a whole log if it is the copy of a trimmed fork", async () => {
    const copy = await restored({}, one("b", "x"));
    expect(evaluateQuery(fromSnapshot("x"), copy.view)).toMatchObject({
      from: 0,
      earliest: 2,
      batches: [],
    });
  });

  it("is whole from its own start if its name had an earlier incarnation", async () => {
    const [machine, copy] = [new SmallShard(), new SmallShard()];
    const incarnation = [createCommand("a"), appendTo("a", { count: 3 })];
    run(machine, [...incarnation, { kind: "delete", name: "a" }, ...incarnation]);
    take(copy, await stepsFrom(await backUp(machine), {}, one("a", "x")));
    expect(evaluateQuery(fromSnapshot("x"), copy.view)).toMatchObject({ from: 3, earliest: 3, next: 6 });
  });
});

it("a log that was itself being restored does not pass for a whole one", async () => {
  const machine = new SmallShard();
  const steps = await stepsFrom(await backUp(lived()));
  take(
    machine,
    steps.filter(({ step }) => step.kind !== "finish"),
  );
  const copy = new SmallShard();
  take(copy, await stepsFrom(await backUp(machine), { from: "another" }));
  expect(recordsOf(copy, "a")).toEqual(recordsOf(lived(), "a"));
  expect(copy.view.incarnation("a")?.state.restored).toMatchObject({ denseFrom: 0 });
});

it("a log that was deleted before it was whole stays deleted", async () => {
  const machine = new SmallShard();
  const [first, second] = (await stepsFrom(await backUp(lived()))).filter(({ name }) => name === "a");
  if (first === undefined || second === undefined) throw new Error("no steps");
  take(machine, [first, second]);
  run(machine, [{ kind: "delete", name: "a" }]);
  const copy = new SmallShard();
  take(copy, await stepsFrom(await backUp(machine), { from: "another" }));
  expect(recordsOf(copy, "a")).toBe("log-not-found");
});

it("logs can lose what would delete them", async () => {
  const ttl = async (keepsAll: boolean) => (await restored({ keepsAll })).view.incarnation("c")?.state.ttlS;
  expect([await ttl(false), await ttl(true)]).toEqual([1, null]);
});

it("a restore has the newest snapshot, and a copy of a fork has only its own", async () => {
  const machine = new SmallShard();
  run(machine, [createCommand("a"), appendTo("a", { count: 3 }), snapshotOf("a", 1)], { now: 1_000 });
  run(machine, [snapshotOf("a", 3), appendTo("a"), snapshotOf("a", 4), forkOf("a", "b", 4)], { now: 2_000 });
  const file = await backUp(machine);
  const positionIn = async (
    ...how: [Partial<BackupReplayOptions>, ((contents: BackupContents) => RestoreSelection)?]
  ) => {
    const copy = new SmallShard();
    take(copy, await stepsFrom(file, ...how));
    const view = copy.view;
    const incarnation = view.incarnation("a");
    return incarnation && (appSnapshotOf(incarnation.id, view)?.before ?? "none");
  };
  expect(await positionIn({})).toBe(4);
  expect(await positionIn({}, (contents) => selectOneLog(contents, "b", "a") as RestoreSelection)).toBe(
    "none",
  );
});

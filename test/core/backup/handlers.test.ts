import { expect, test } from "vitest";
import type { Connection } from "../../../src/client/connection.ts";
import { contentsOf } from "../../../src/core/backup/contents.ts";
import { theEnd } from "../../../src/core/backup/restore-point.ts";
import { sectionsOf } from "../../../src/core/backup/sections.ts";
import type { Declaration } from "../../../src/core/handlers/invocation.ts";
import { firstControl, nextStep } from "../../../src/core/handlers/plan.ts";
import { controlAt, restoredControl } from "../../../src/core/handlers/restore.ts";
import {
  blankCursor,
  type Cursor,
  decodeValue,
  encodeValue,
  keys,
} from "../../../src/core/handlers/state.ts";
import { HANDLERS_LOG } from "../../../src/core/log/limits.ts";
import { pack, unpack } from "../../../src/core/log/packed.ts";
import { encodeRecords } from "../../../src/core/log/records.ts";
import { createCommand, plainSettings } from "../../../src/core/log/state.ts";
import type { Command, RestoreCommand } from "../../../src/core/log/types.ts";
import { toIndex } from "../../../src/core/raft/types.ts";
import type { Storage } from "../../../src/node/storage/contract.ts";
import { ProblemError } from "../../../src/protocol/http/problem.ts";
import { sendSteps } from "../../../src/tools/cli/backup/send-steps.ts";
import { restoreCommands } from "../../../src/worker/api/cluster/restore.ts";
import { appendTo, begun, lastIndex, run } from "../../node/storage/fixture.ts";
import { memoryStorage } from "../../node/storage/node-database.ts";
import { fileOf, nameIn, stepsIn } from "./files.ts";
import { backUp, inPieces, stepsFrom, take } from "./rounds.ts";
import { SmallArchive } from "./small-archive.ts";

const handler = { name: "h", pattern: "*", from: 0, maxBatchSize: 10 } as Declaration;
const control = firstControl(handler, "secret", 0);
const records = encodeRecords([{ format: "text", headers: [], value: Uint8Array.of(0x61) }]);
const output = { log: "out", isJson: false, epoch: 7, count: 1, records };
const producer = "handler h 1.2.3";
const outbox = { index: 50, decidedAt: 1, producer, outputs: [output], letters: [], retry: null };
const letter = {
  log: "a",
  seq: 0,
  count: 1,
  timestamp: 1,
  record: records,
  error: "no",
  attempts: 1,
  failedAt: 1,
  emits: true,
};

function set(key: string, value: object): Command {
  return { kind: "metadata", name: HANDLERS_LOG, key, value: encodeValue(value), expectedVersion: null };
}

/** The cursor for the first log of `shardWith`. */
const cursorOf = (log: string, fields: Partial<Cursor>): Command =>
  set(keys.cursor("h", log), { ...blankCursor, log: 3, ...fields });

function shardWith(...commands: readonly Command[]): Storage {
  const storage = begun(memoryStorage());
  run(storage, [createCommand(HANDLERS_LOG), set(keys.control("h"), control), ...commands]);
  return storage;
}

/** The state of the log `a` in a restored shard, where it has the id 4. */
async function restored(original: Storage, until = theEnd) {
  const copy = shardWith(createCommand("other"));
  take(copy, await stepsFrom(await backUp(new SmallArchive(original)), { until }));
  const [log, upTo] = [toIndex(1), lastIndex(copy)];
  const view = copy.view(upTo);
  const [stored, incarnation] = [view.metadata(log, keys.cursor("h", "a")), view.incarnation("a")];
  if (incarnation === null) throw new Error("the log is not restored");
  const cursor = stored === null ? blankCursor : decodeValue<Cursor>(stored.value);
  const source = { handler, control, incarnation, tail: view.tail(incarnation.id).seq, seek: () => 0 };
  const letters = copy.presentKeys({ log, prefix: keys.letter("h", ""), after: null, limit: 9, upTo });
  return { cursor, letters, next: nextStep(cursor, source, 9_000) };
}

test("a cursor gets the log's new id, and keeps nothing about records after the restore point", async () => {
  const original = shardWith(createCommand("a"), appendTo("a", { count: 2 }));
  const letters = [0, 3].map((seq) => [`a ${seq}`, { ...letter, seq }] as const);
  const cursor = cursorOf("a", { position: 4, emitsFrom: 4, outbox: { ...outbox, letters } });
  run(original, [appendTo("a", { count: 2 }), cursor], { now: 2_000 });
  expect(await restored(original)).toMatchObject({
    cursor: {
      log: 4,
      position: 4,
      outbox: { index: 4, decidedAt: 9_000, producer, outputs: [{ epoch: 7 }] },
    },
    letters: { length: 2 },
  });
  expect(await restored(original, { ...theEnd, time: 1_500 })).toMatchObject({
    cursor: { log: 4, position: 2, emitsFrom: 2, outbox: null },
    letters: { length: 1 },
  });
});

test.each([
  [null, { kind: "gap", cursor: { position: 0 }, until: 3 }],
  [1, { kind: "gap", cursor: { position: 1 }, until: 3 }],
  [3, { kind: "invoke", cursor: { position: 3 }, until: 4 }],
])("a handler with the position %s still learns what has expired", async (position, next) => {
  const brief = createCommand("a", { settings: { ...plainSettings, ttlS: 1 } });
  const original = shardWith(brief, appendTo("a", { count: 3 }));
  if (position !== null) run(original, [cursorOf("a", { position })]);
  run(original, [createCommand("a"), appendTo("a")], { now: 900_000 });
  expect(await restored(original)).toMatchObject({ next });
});

test.each([0, 1])("after a split, only the cursor and the keys in a log's own half %i count", async (own) => {
  const name = nameIn(2 * own, "a");
  const halves = ["main", "main~8"].map((shard, half) => {
    const secrets = [0, 0x4000].map((slot) => [slot, `${half} ${slot}`]);
    const storage = shardWith(createCommand(name), appendTo(name), cursorOf(name, { position: half }));
    run(storage, [set(keys.control("h"), { ...control, secrets })]);
    return backUp(new SmallArchive(storage), undefined, toIndex(0), { shard: { name: shard, shards: 2 } });
  });
  const { logs, controls } = await contentsOf(
    sectionsOf(inPieces((await Promise.all(halves)).flat())),
    theEnd,
  );
  expect(logs.map(({ handlers }) => handlers.get("h")?.cursor.position)).toEqual([own]);
  expect(controls.get("h")?.secrets).toEqual([
    [0, "0 0"],
    [0x4000, "0 16384"],
    [0x8000, "1 16384"],
  ]);
});

test.each([false, true])(
  "a handler with isPaused = %s in the new cluster has that afterwards",
  (isPaused) => {
    let present = { ...firstControl(handler, "another", 0), isPaused };
    const seen = (["begin", "begin", "end", "begin"] as const).map((phase) => {
      present = restoredControl(present, controlAt(phase, control)) ?? present;
      return present.isPaused;
    });
    expect(seen).toEqual([true, true, isPaused, isPaused]);
    expect(present.secrets).toEqual(control.secrets);
  },
);

test("all logs have begun before a request brings an outbox", async () => {
  const original = shardWith(createCommand("a"), cursorOf("a", { outbox }), createCommand("out"));
  const file = fileOf(Buffer.concat(await backUp(new SmallArchive(original))));
  const requests: string[] = [];
  const json = ({ body }: { body: Uint8Array }) => {
    requests.push((unpack(body) as RestoreCommand[]).map(({ step }) => step.kind).join(" "));
  };
  await sendSteps({ json } as unknown as Connection, await stepsIn([file]), () => undefined, 0);
  expect(requests).toEqual(["begin begin", "cursor finish finish"]);
});

test("state that a leader could not work with is refused", () => {
  const parsing = (command: object) => () => restoreCommands(new Uint8Array(pack([command])));
  const withStep = (step: object) => parsing({ kind: "restore", name: "a", from: "file", step });
  const withLetter = (fields: object) =>
    withStep({ kind: "letter", handler: "h", value: encodeValue({ ...letter, ...fields }) });
  const withCursor = (fields: object) => {
    const value = encodeValue({ ...blankCursor, ...fields });
    return withStep({ kind: "cursor", handler: "h", value, isCurrent: true, hasTargets: true });
  };
  const withOutput = (fields: object) =>
    withCursor({ outbox: { ...outbox, outputs: [{ ...output, ...fields }] } });
  const withControl = (fields: object) =>
    parsing({ kind: "control", handler: "h", control: { ...control, ...fields } });
  for (const sound of [withLetter, withOutput, withControl]) expect(sound({})).not.toThrow();
  for (const damaged of [
    withLetter({ record: Uint8Array.of(0xff) }),
    withCursor({ redrives: null }),
    withCursor({ position: 0.5 }),
    withCursor({ outbox: { ...outbox, producer: "client" } }),
    withOutput({ log: HANDLERS_LOG }),
    withOutput({ count: 2 }),
    withControl({ secrets: [] }),
    withControl({ replay: { at: 1 } }),
    withStep({ kind: "letter", handler: "h", value: Uint8Array.of(0xc1) }),
  ])
    expect(damaged).toThrow(ProblemError);
});

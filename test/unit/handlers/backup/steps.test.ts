import { expect, test } from "vitest";
import { readSections } from "../../../../src/backup/sections.ts";
import { decodeWith, pack, unpack } from "../../../../src/base/packed.ts";
import type { Connection } from "../../../../src/client/connection.ts";
import { handlersOf, readBackup } from "../../../../src/handlers/backup/read-backup.ts";
import { mapKeys } from "../../../../src/handlers/map/map-keys.ts";
import type { Declaration } from "../../../../src/handlers/rules/invocation.ts";
import { handlerKeys } from "../../../../src/handlers/rules/keys.ts";
import { initialControl } from "../../../../src/handlers/rules/plan.ts";
import {
  controlForRestorePhase,
  handlerStepCodec,
  restoredControl,
} from "../../../../src/handlers/rules/restore.ts";
import { blankCursor } from "../../../../src/handlers/rules/state.ts";
import { LAYER_LOG } from "../../../../src/log/limits.ts";
import { encodeRecords } from "../../../../src/log/records.ts";
import { createCommand } from "../../../../src/log/state.ts";
import type { Command, RestoreCommand } from "../../../../src/log/types.ts";
import { toIndex } from "../../../../src/raft/types.ts";
import { sendSteps } from "../../../../src/tools/cli/backup/send-steps.ts";
import { clusterWith, fileOf, nameIn, stepsIn } from "../../../support/backup/files.ts";
import { backUp, inPieces, stepsFrom } from "../../../support/backup/rounds.ts";
import { SmallShard } from "../../../support/backup/small-shard.ts";
import { encodeValue } from "../../../support/handlers/rules/records.ts";
import { run } from "../../../support/log/state-machine/machine.ts";
import { appendTo } from "../../../support/node/database/fixture.ts";

const handler = { name: "h", pattern: "*", from: 0, hasState: false } as Declaration;
const control = initialControl(handler, "secret", 0);
const records = encodeRecords([{ format: "text", headers: [], value: Uint8Array.of(0x61) }]);
const output = { log: "out", isJson: false, seq: 0, count: 1, records };
const producer = "handler h 1.2.3";
const outbox = { decidedAt: 1, producer, outputs: [{ ...output, epoch: 7 }], retry: null };
const timer = { handler: "h", log: "a", createdAt: 1, id: "1", at: 1, output };
const letter = {
  log: "a",
  seq: 0,
  count: 1,
  timestamp: 1,
  origin: "1",
  record: records,
  output: null,
  error: "no",
  attempts: 1,
  failedAt: 1,
  emits: true,
};

function set(key: string, value: object): Command {
  return { kind: "metadata", name: LAYER_LOG, key, value: encodeValue(value), expectedVersion: null };
}

/** Sets the cursor in the first log of `shardWith`. */
function move({ map }: SmallShard, position: number): void {
  map.apply(
    mapKeys
      .cursors(toIndex(3))
      .at("h")
      .put({ ...blankCursor, position }),
  );
}

const counts = { failing: 0, stopped: 0, replaying: 0 };
const withOutbox = set(handlerKeys.pending("h").at("a").key, { outbox, redrives: [], due: "", counts });

function shardWith(...commands: readonly Command[]): SmallShard {
  const machine = new SmallShard();
  run(machine, [createCommand(LAYER_LOG), set(handlerKeys.controls().at("h").key, control), ...commands]);
  return machine;
}

function valuesOf({ step }: RestoreCommand): readonly (readonly [kind: string, value: Uint8Array])[] {
  if (step.kind !== "layer") return [];
  const { values, cursor } = decodeWith(handlerStepCodec, step.value);
  return cursor === null ? values : [...values, ["cursor", cursor]];
}

const kindsOf = (command: RestoreCommand) =>
  command.step.kind === "layer" ? valuesOf(command).map(([kind]) => kind) : command.step.kind;

test("letters and timers are restored before the cursor with its outbox", async () => {
  const original = shardWith(createCommand("a"), appendTo("a", { count: 2 }));
  const later = [
    appendTo("a", { count: 2 }),
    ...[0, 3].map((seq) => set(handlerKeys.letters("h").at(`a ${seq}`).key, { ...letter, seq })),
    ...[1, 2].map((seq) =>
      set(handlerKeys.timers("h").at(`a ${seq}`).key, { ...timer, output: { ...output, seq } }),
    ),
    withOutbox,
  ];
  run(original, later, { now: 2_000 });
  move(original, 4);
  const file = await backUp(original);
  const values = (await stepsFrom(file)).flatMap(valuesOf).flatMap(([, value]) => unpack(value));
  const [first, second] = [{ output: { seq: 1 } }, { output: { seq: 2 } }];
  const cursor = { position: 4, outbox: { producer } };
  expect(values).toMatchObject([first, second, { seq: 0 }, { seq: 3 }, cursor]);
});

test.each([
  [LAYER_LOG, "novelty h a"],
  ["a", "h:h novelty"],
])("an unknown key in %s is an error", async (name, key) => {
  const original = shardWith(createCommand("a"), { ...set(key, {}), name });
  await expect(stepsFrom(await backUp(original))).rejects.toThrow("newer version");
});

test.each([0, 1])("after a split, only the cursor and the keys in a log's own half %i count", async (own) => {
  const name = nameIn(2 * own, "a");
  const halves = ["main", "main~8"].map((shard, half) => {
    const secrets = [0, 0x4000].map((slot) => [slot, `${half} ${slot}`]);
    const machine = shardWith(createCommand(name), appendTo(name));
    move(machine, half);
    run(machine, [set(handlerKeys.controls().at("h").key, { ...control, secrets })]);
    return backUp(machine, { shard: { name: shard, shards: 2 } });
  });
  const { logs, controls } = await readBackup(readSections(inPieces((await Promise.all(halves)).flat())));
  expect(logs.map((log) => handlersOf(log)[0]?.cursor.position)).toEqual([own]);
  expect(controls.get("h")?.secrets).toEqual([
    [0, "0 0"],
    [0x4000, "0 16384"],
    [0x8000, "1 16384"],
  ]);
});

test.each([false, true])(
  "a handler with isPaused = %s in the new cluster has that afterwards",
  (isPaused) => {
    let present = { ...initialControl(handler, "another", 0), isPaused };
    const seen = (["begin", "begin", "end", "begin"] as const).map((phase) => {
      present = restoredControl(present, controlForRestorePhase(phase, control)) ?? present;
      return present.isPaused;
    });
    expect(seen).toEqual([true, true, isPaused, isPaused]);
    expect(present.secrets).toEqual(control.secrets);
  },
);

test("all logs have begun before a request brings a timer or an outbox", async () => {
  const original = shardWith(createCommand("a"), withOutbox, createCommand("out"));
  run(original, [set(handlerKeys.timers("h").at("a 1").key, timer)]);
  const file = fileOf(Buffer.concat(await backUp(original)));
  const requests: string[] = [];
  const json = ({ body }: { body: Uint8Array }) => {
    requests.push((unpack(body) as RestoreCommand[]).flatMap(kindsOf).join(" "));
  };
  await sendSteps({ json } as unknown as Connection, await stepsIn(file), () => undefined, 0);
  expect(requests).toEqual(["begin begin", "timer cursor finish finish"]);
});

test("state that a leader could not work with is refused", async () => {
  const api = clusterWith(1);
  const problemOf = async (command: object): Promise<string> => {
    const body = new Uint8Array(pack([command]));
    const { status, json } = await api.send("POST", "/v1/cluster/restore", { body });
    return `${status} ${json?.type}`;
  };
  const withStep = (fields: object) => {
    const value = encodeValue({ handler: "h", hasTargets: true, values: [], cursor: null, ...fields });
    return { kind: "restore", name: "a", from: "file", step: { kind: "layer", value } };
  };
  const withValue = (kind: string, value: object) => withStep({ values: [[kind, encodeValue(value)]] });
  const withLetter = (fields: object) => withValue("letter", { ...letter, ...fields });
  const withTimer = (fields: object) => withValue("timer", { ...timer, ...fields });
  const withCursor = (fields: object) => withStep({ cursor: encodeValue({ ...blankCursor, ...fields }) });
  const withOutput = (fields: object) =>
    withCursor({ outbox: { ...outbox, outputs: [{ ...output, epoch: 7, ...fields }] } });
  const withControl = (fields: object) => ({
    kind: "layer",
    value: encodeValue({ handler: "h", control: { ...control, ...fields } }),
  });
  for (const sound of [withLetter, withTimer, withOutput, withControl])
    expect(await problemOf(sound({}))).toMatch(/^204|log-not-found/);
  for (const damaged of [
    withLetter({ record: Uint8Array.of(0xff) }),
    withCursor({ redrives: null }),
    withCursor({ position: 0.5 }),
    withCursor({ outbox: { ...outbox, producer: "client" } }),
    withOutput({ log: LAYER_LOG }),
    withOutput({ count: 2 }),
    withControl({ secrets: [] }),
    withTimer({ id: "a b" }),
    withCursor({ replay: { at: 1, until: 1, emits: false, state: "{" } }),
    withStep({ values: [["letter", Uint8Array.of(0xc1)]] }),
    withStep({ values: [["letter"]] }),
    withStep({ values: [null] }),
    withValue("letter", timer),
    withValue("control", control),
  ])
    expect(await problemOf(damaged)).toContain("invalid-body");
});

import { dirname } from "node:path";
import { expect, test } from "vitest";
import { copyStart } from "../../../src/backup/changes.ts";
import { encodeSection, readSections, type SalvageLoss, type Section } from "../../../src/backup/sections.ts";
import { defaultStoreOptions } from "../../../src/base/store-options.ts";
import { readBackup } from "../../../src/handlers/backup/read-backup.ts";
import { mapKeys } from "../../../src/handlers/map/map-keys.ts";
import { handlerKeys, sourceKeys } from "../../../src/handlers/rules/keys.ts";
import { allSlots } from "../../../src/log/slot.ts";
import { schema } from "../../../src/log/state-machine/schema.ts";
import type { LogId } from "../../../src/log/types.ts";
import { readPart } from "../../../src/node/backup.ts";
import { toIndex } from "../../../src/raft/types.ts";
import { salvageReport } from "../../../src/tools/cli/backup/salvage.ts";
import { fileOf } from "../../support/backup/files.ts";
import { inPieces } from "../../support/backup/rounds.ts";
import { Program } from "../../support/cli/program.ts";
import { minuteMs, nameIn } from "../../support/handlers/leader/handler-app.ts";
import { Ledger, returned } from "../../support/handlers/leader/ledger.ts";
import { restore } from "../../support/handlers/leader/restoring.ts";
import { storedMap, wipedData, withKey } from "../../support/node/database/stored.ts";

const [low, high] = [nameIn("main", "in/"), nameIn("main~8", "in/")];

/** Damaged pages, by keys of a log, or another loss. */
type Lost =
  | readonly [log: string, ...keys: ((id: LogId) => { readonly key: string })[]]
  | Pick<SalvageLoss, "cause" | "at">;

const pageOf = ({ log, key }: { log: string; key: string }): Lost => [
  log,
  (id) => schema.metadata(id).at(key),
];
const state = pageOf(sourceKeys.state("bill", low));

/** A salvage of two accounts, with a page for each key. `low` has had the calls 1, 2 and 4. */
async function salvageWith(lost: Lost): Promise<readonly Uint8Array[]> {
  const app = await new Ledger({ options: { store: { ...defaultStoreOptions, pageBytes: 1 } } }).open();
  app.append("unhandled", 1);
  await app.call(1, "1", high);
  for (const amount of [1, 2, 4]) await app.call(amount, `${amount}`, low);
  const node = app.leader();
  const { database, storage } = app.cluster.machine(node);
  app.cluster.compact(node);
  const [name = "", ...keys] = "cause" in lost ? [] : lost;
  const id = schema.names().at(name).get(storedMap(database)) ?? toIndex(0);
  for (const keyOf of keys) app.cluster.damageRows(node, withKey(keyOf(id).key), wipedData);
  const { changes, losses } = readPart({ from: copyStart, bytesMax: Infinity }, storage.salvage());
  const sections: Section[] = [
    { kind: "head", shard: "main", since: 0, salvagedFrom: { node: 3, lastTerm: 1 } },
    ...("cause" in lost ? [{ kind: "loss", keys: null, ...lost } as const] : losses),
    changes,
    { kind: "end", index: changes.to.index, at: 1, slots: allSlots, isCurrent: true },
  ];
  return sections.map(encodeSection);
}

test.each<[string, Lost, string[], boolean[]]>([
  ["a damaged state", state, [low], [true]],
  ["a damaged position", [low, (id) => mapKeys.cursors(id).at("bill")], [low], [true]],
  ["damaged progress", pageOf(handlerKeys.progress("bill")), [high, low], [true]],
  ["a damaged control", pageOf(handlerKeys.controls().at("bill")), [high, low], []],
  ["damaged entries", { cause: "damaged-log", at: 1 }, [high, low], [true]],
  ["half of a copy", { cause: "partial-snapshot", at: 0 }, [high, low], [true]],
  ["a lost new shard", { cause: "lost-split", at: 0x8000 }, [high], [true]],
  ["a damaged log without state", ["unhandled", schema.tail], [], [false]],
  ["a silent node", { cause: "silent-node", at: 1 }, [], [false]],
])("a salvage with %s names any suspect states, and pauses their handler", async (_, lost, names, paused) => {
  const file = await salvageWith(lost);
  const { controls } = await readBackup(readSections(inPieces(file)));
  expect([...controls.values()].map(({ isPaused }) => isPaused)).toEqual(paused);
  const { facts, text } = await salvageReport(fileOf(Buffer.concat(file)));
  expect([facts.suspect, text.includes("may be wrong")]).toEqual([names, names.length > 0]);
});

test("a restore names the suspect states among the logs that it selects", async () => {
  const path = fileOf(Buffer.concat(await salvageWith(state)));
  const report = async (...flags: string[]) =>
    (await new Program(dirname(path)).run("restore", path, "--verify", ...flags)).stdout;
  expect(await report()).toMatch(new RegExp(`may be wrong.*: ${low}\\..*stay paused.*: bill\\.`, "s"));
  expect(await report("--log", low, "--as", "in/copy")).toMatch(/may be wrong.*: in\/copy\.[^\n]*\n$/);
  expect(await report("--log", high)).not.toContain("may be wrong");
});

test.each([false, true])(
  "a new call does not get the position and the result of a lost record (tail lost: %s)",
  async (isTailLost) => {
    const file = await salvageWith([
      low,
      (id) => schema.batches(id).at(3),
      ...(isTailLost ? [schema.tail] : []),
    ]);
    const copy = new Ledger();
    await copy.pass(5 * minuteMs);
    await restore(await copy.open(), file);
    copy.operate({ kind: "resume", at: 9 });
    await copy.untilIdle();
    expect(await copy.call(8, "8", low)).toMatchObject(returned(15));
    expect(copy.state(low)).toEqual([15, 4]);
  },
);

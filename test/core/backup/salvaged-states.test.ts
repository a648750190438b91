import { dirname } from "node:path";
import { expect, test } from "vitest";
import { contentsOf } from "../../../src/core/backup/contents.ts";
import {
  encodeSection,
  type Loss,
  logRowsOf,
  type Section,
  sectionsOf,
} from "../../../src/core/backup/sections.ts";
import { appKeys } from "../../../src/core/handlers/app-state.ts";
import { keys } from "../../../src/core/handlers/state.ts";
import { HANDLERS_LOG } from "../../../src/core/log/limits.ts";
import type { LogEntry } from "../../../src/core/log/types.ts";
import { reportOn } from "../../../src/tools/cli/backup/salvage.ts";
import { minuteMs, nameIn } from "../../node/handlers/handler-app.ts";
import { Ledger, returned } from "../../node/handlers/ledger.ts";
import { fileOf as backupOf, restore } from "../../node/handlers/restoring.ts";
import { Program } from "../../tools/cli/program.ts";
import { fileOf } from "./files.ts";
import { inPieces } from "./rounds.ts";

const [low, high] = [nameIn("main", "in/"), nameIn("main~8", "in/")];

type Rows = (entry: LogEntry) => boolean;
const none: Rows = () => false;
const withKey =
  (key: string): Rows =>
  (entry) =>
    entry.kind === "metadata" && entry.key === key;

/** A salvage of two accounts that reports a loss, and lacks some rows. `low` has had the calls 1, 2 and 4. */
async function salvageWith(loss: Partial<Loss>, isMissing: Rows): Promise<readonly Uint8Array[]> {
  const app = await new Ledger().open();
  app.append("unhandled", 1);
  await app.call(1, "1", high);
  for (const amount of [1, 2, 4]) await app.call(amount, `${amount}`, low);
  const sections: Section[] = [];
  for await (const section of sectionsOf(inPieces(await backupOf(app)))) sections.push(section);
  const missing = sections.flatMap(logRowsOf).flatMap(({ index, entry }) => (isMissing(entry) ? index : []));
  const salvaged = sections.flatMap((section): Section | Section[] => {
    if (section.kind === "head") return { ...section, salvagedFrom: { node: 3, lastTerm: 1 } };
    if (section.kind !== "rows")
      return [{ kind: "loss", cause: "damaged-row", at: 1, log: null, ...loss }, section];
    return { ...section, entries: section.entries.filter(({ index }) => !missing.includes(index)) };
  });
  return salvaged.map(encodeSection);
}

test.each<[string, Partial<Loss>, Rows, string[], boolean[]]>([
  ["a damaged state", { log: low }, withKey(appKeys.state("bill")), [low], [true]],
  ["damaged positions", { log: HANDLERS_LOG }, withKey(keys.progress("bill")), [high, low], [true]],
  ["a damaged control", { log: HANDLERS_LOG }, withKey(keys.control("bill")), [high, low], []],
  ["a damaged row of an unknown log", {}, none, [high, low], [true]],
  ["half of a transaction", { cause: "partial-snapshot" }, none, [high, low], [true]],
  ["a lost new shard", { cause: "lost-split", at: 0x8000 }, none, [high], [true]],
  ["a damaged log without state", { log: "unhandled" }, none, [], [false]],
  ["a silent node", { cause: "silent-node" }, none, [], [false]],
])(
  "a salvage with %s names any suspect states, and pauses their handler",
  async (_, loss, rows, names, paused) => {
    const file = await salvageWith(loss, rows);
    const { controls } = await contentsOf(sectionsOf(inPieces(file)));
    expect([...controls.values()].map(({ isPaused }) => isPaused)).toEqual(paused);
    const { facts, text } = await reportOn(fileOf(Buffer.concat(file)));
    expect([facts.suspect, text.includes("may be wrong")]).toEqual([names, names.length > 0]);
  },
);

test("a restore names the suspect states among the logs that it selects", async () => {
  const path = fileOf(Buffer.concat(await salvageWith({ log: low }, none)));
  const report = async (...flags: string[]) =>
    (await new Program(dirname(path)).run("restore", path, "--verify", ...flags)).stdout;
  expect(await report()).toMatch(new RegExp(`may be wrong.*: ${low}\\..*stay paused.*: bill\\.`, "s"));
  expect(await report("--log", low, "--as", "in/copy")).toMatch(/may be wrong.*: in\/copy\.[^\n]*\n$/);
  expect(await report("--log", high)).not.toContain("may be wrong");
});

test("a new call does not get the position and the result of a record that a salvage lacks", async () => {
  const file = await salvageWith({ log: low }, (entry) => entry.kind === "append" && entry.start === 2);
  const copy = new Ledger();
  await copy.pass(5 * minuteMs);
  await restore(await copy.open(), file);
  copy.operate({ kind: "resume", at: 9 });
  await copy.untilIdle();
  // Nothing shows whether the state has the lost record, so the operator has to say so.
  expect(copy.status()?.logs).toMatchObject([{ position: 2, status: "stopped" }]);
  copy.replay(low, 3);
  expect(await copy.call(8, "8", low)).toMatchObject(returned(15));
  expect(copy.state(low)).toEqual([15, 4]);
});

import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { copyStart, encodeChanges } from "../../../src/backup/changes.ts";
import {
  type EndSection,
  encodeSection,
  type HeadSection,
  type Section,
} from "../../../src/backup/sections.ts";
import { Connection } from "../../../src/client/connection.ts";
import { downloadBackup } from "../../../src/client/download-backup.ts";
import { readBackup } from "../../../src/handlers/backup/read-backup.ts";
import { toIndex } from "../../../src/raft/types.ts";
import { BackupFile } from "../../../src/tools/cli/backup/back-up.ts";
import { readFileSections } from "../../../src/tools/cli/backup/sections-in.ts";

let directory: string;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), "timberline-download-"));
});
afterEach(() => {
  rmSync(directory, { recursive: true });
  vi.restoreAllMocks();
});

const head = (since = 1): HeadSection => ({ kind: "head", shard: "main", since });
const part = (after: number, upTo: number, data = encodeChanges([])): Section => {
  const from = after === 0 ? copyStart : { index: toIndex(after), key: null };
  return { kind: "changes", from, to: { index: toIndex(upTo), key: null }, data };
};
const end: EndSection = {
  kind: "end",
  index: toIndex(2),
  at: 5,
  isCurrent: true,
  slots: { from: 0, until: 0x1_0000 },
};

/** A cluster that gives these answers, one after the other. `asked` gets where each was to begin. */
function clusterOf(answers: readonly (readonly Section[] | Response)[], asked: string[]): Connection {
  const left = answers.values();
  const fetch = (url: string): Response => {
    asked.push(new URL(url).searchParams.get("after") ?? "");
    const { value: answer = [] } = left.next();
    return answer instanceof Response ? answer : new Response(new Blob(answer.map(encodeSection)));
  };
  return new Connection({ url: "http://cluster.localhost", fetch });
}

const forbidden = (): Response =>
  Response.json({ type: "/problems/forbidden", status: 403, detail: "No." }, { status: 403 });

const unreadable = (): Response => {
  const problem = { type: "/problems/unreadable", status: 503, detail: "All copies are damaged." };
  return Response.json(problem, { status: 503, headers: { "Retry-After": "1" } });
};

/** Opens the backup's file until the end of the test. */
async function open(): Promise<BackupFile> {
  const file = await BackupFile.open(join(directory, "file"));
  onTestFinished(() => file.close());
  return file;
}

function isOpen(path: string): boolean {
  const { dev, ino } = statSync(path);
  const held = readdirSync("/dev/fd").map((fd) => statSync(`/dev/fd/${fd}`, { throwIfNoEntry: false }));
  return held.some((one) => one?.dev === dev && one.ino === ino);
}

test("a backup of several answers goes on after the last section, also in another run", async () => {
  const asked: string[] = [];
  const lost = clusterOf([[head(), part(0, 1)], forbidden()], asked);
  await expect(downloadBackup(lost, await open())).rejects.toThrow();
  const cluster = clusterOf(
    [
      [head(), part(1, 2)],
      [head(), part(2, 2), end],
    ],
    asked,
  );
  expect(await downloadBackup(cluster, await open())).toMatchObject([{ end }]);
  expect(asked).toEqual(["", "1", "1", "2"]);
});

test("a backup does not go on with another cluster of the same name", async () => {
  const cluster = clusterOf(
    [
      [head(), part(0, 1)],
      [head(2), part(1, 2), end],
    ],
    [],
  );
  await expect(downloadBackup(cluster, await open())).rejects.toThrow("another backup");
});

const lowerEnd = { ...end, slots: { from: 0, until: 0x8000 } };
const upper = (...between: Section[]): Section[] => [
  { ...head(), shard: "main~8" },
  ...between,
  { ...end, slots: { from: 0x8000, until: 0x1_0000 } },
];
const roundWith = (...between: Section[]) => [[head(), ...between, lowerEnd], upper(...between)];
const heldRound = (intact: boolean) => [Response.json({}), ...roundWith(), Response.json({ intact })];

test("a backup goes on after its shard has lost slots", async () => {
  const first = [[head(), part(0, 1)], [head(), part(1, 2), lowerEnd], upper(part(0, 2))];
  expect(await downloadBackup(clusterOf([...first, ...heldRound(true)], []), await open())).toHaveLength(2);
});

test("a large backup catches up before it takes its hold", async () => {
  const large = roundWith(part(0, 2, new Uint8Array(600_000)));
  const asked: string[] = [];
  await downloadBackup(clusterOf([...large, ...roundWith(), ...heldRound(true)], asked), await open());
  expect(asked).toEqual(["", "", "2", "2", "", "2", "2", ""]);
});

test("a backup whose holds never last fails, and its file is not whole", async () => {
  vi.spyOn(Math, "random").mockReturnValue(0);
  const attempts = Array.from({ length: 5 }, () => [...heldRound(false), ...roundWith()]).flat();
  const cluster = clusterOf([...roundWith(part(0, 2)), ...attempts], []);
  await expect(downloadBackup(cluster, await open())).rejects.toThrow("one consistent state");
  await expect(readBackup(readFileSections(join(directory, "file")))).rejects.toThrow("end is missing");
});

test("a backup does not go on with a cluster that ends before it", async () => {
  const problem = { type: "/problems/invalid-request", status: 400, detail: "after is beyond the end" };
  const cluster = clusterOf([[head(), part(0, 1)], Response.json(problem, { status: 400 })], []);
  await expect(downloadBackup(cluster, await open())).rejects.toThrow("another backup");
});

test("archived records without the changes after them come again", async () => {
  const archived: Section = { kind: "archived", log: toIndex(1), batches: [] };
  const whole = [head(), part(0, 1)].map(encodeSection);
  writeFileSync(join(directory, "file"), Buffer.concat([...whole, encodeSection(archived)]));
  const file = await open();
  expect(file.position.copied.index).toBe(1);
  expect(readFileSync(join(directory, "file"))).toEqual(Buffer.concat(whole));
});

test("a file that is no backup is left alone, and closed again", async () => {
  const path = join(directory, "file");
  for (const content of ["notes of mine", "\0\0\0\x09short"]) {
    writeFileSync(path, content);
    await expect(open()).rejects.toThrow("not the beginning of a backup");
    expect(readFileSync(path, "utf8")).toBe(content);
    await expect.poll(() => isOpen(path)).toBe(false);
  }
});

test("a later round does not go on with another cluster of the same name", async () => {
  const answers = [...roundWith(part(0, 2)), Response.json({}), [head(2), lowerEnd], Response.json({})];
  await expect(downloadBackup(clusterOf(answers, []), await open())).rejects.toThrow("another backup");
});

test("a disk that fails is no lost connection", async () => {
  const asked: string[] = [];
  const cluster = clusterOf([[head(), part(0, 1)]], asked);
  const file = await open();
  file.append = () => Promise.reject(new Error("no space left on device"));
  await expect(downloadBackup(cluster, file)).rejects.toThrow("no space left");
  expect(asked).toEqual([""]);
});

test("a refusal is told at once", async () => {
  const cluster = clusterOf([forbidden()], []);
  await expect(downloadBackup(cluster, await open())).rejects.toThrow("forbidden: No.");
});

test("a backup does not go on with a shard of another cluster", async () => {
  const half = [head(), part(0, 2), { ...end, slots: { from: 0, until: 0x8000 } }];
  const missing = Response.json({ type: "/problems/not-found", status: 404, detail: "" }, { status: 404 });
  for (const second of [[{ ...head(), shard: "other~8" }], [head()], missing]) {
    rmSync(join(directory, "file"), { force: true });
    await expect(downloadBackup(clusterOf([half, second], []), await open())).rejects.toThrow(
      "another backup",
    );
  }
});

test("a file that ends with a whole shard does not go on with another cluster of the same name", async () => {
  const half = [head(), part(0, 2), { ...end, slots: { from: 0, until: 0x8000 } }];
  writeFileSync(join(directory, "file"), Buffer.concat(half.map(encodeSection)));
  const asked: string[] = [];
  await expect(downloadBackup(clusterOf([[head(2)]], asked), await open())).rejects.toThrow("another backup");
  expect(asked).toEqual(["2"]);
});

test("a first backup goes on if its connection breaks", async () => {
  const sections = [head(), part(0, 1)].values();
  const cut = new ReadableStream({
    pull(controller) {
      const { value: section } = sections.next();
      if (section === undefined) controller.error(new TypeError("terminated"));
      else controller.enqueue(encodeSection(section));
    },
  });
  const cluster = clusterOf([new Response(cut), [head(), part(1, 2), end]], []);
  expect(await downloadBackup(cluster, await open())).toMatchObject([{ end }]);
});

test("a cluster that can't answer now is asked again, also at the beginning", async () => {
  const cluster = clusterOf([unreadable(), [head(), part(0, 2), end]], []);
  expect(await downloadBackup(cluster, await open())).toMatchObject([{ end }]);
});

test("a backup that is abandoned says why it does not go on", async () => {
  vi.spyOn(Math, "random").mockReturnValue(0);
  const cluster = clusterOf(Array.from({ length: 10 }, unreadable), []);
  await expect(downloadBackup(cluster, await open())).rejects.toThrow("unreadable: All copies are damaged.");
});

test("a page of another site is not called a damaged backup", async () => {
  const page = new Response("<h1>Sign in</h1>", { headers: { "Content-Type": "text/html" } });
  const file = await open();
  await expect(downloadBackup(clusterOf([page], []), file)).rejects.toThrow("did not come from Timberline");
});

test("a hold lasts until all shards are current in one round", async () => {
  const behind = [[head(), { ...lowerEnd, isCurrent: false }], upper()];
  const answers = [...roundWith(part(0, 2)), ...heldRound(true).toSpliced(1, 0, ...behind)];
  const asked: string[] = [];
  await downloadBackup(clusterOf(answers, asked), await open());
  expect(asked).toEqual(["", "", "", "2", "2", "2", "2", ""]);
});

test("a shard may begin again, but not for ever", async () => {
  const again = (length: number) =>
    clusterOf([[head(), ...Array.from({ length }, () => part(0, 2)), end]], []);
  await expect(downloadBackup(again(5), await open())).rejects.toThrow("can't keep up");
  expect(await downloadBackup(again(3), await open())).toMatchObject([{ end }]);
});

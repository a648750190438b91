/** Each release fills a cluster, and today's build must do with it what `releases.ts` says. */

import { cpSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { SCHEMA_VERSION } from "../../../src/node/database/node-row.ts";
import { expectSameAnswers, importedPart, partOf } from "../../support/releases/evidence.ts";
import { expectWayOut } from "../../support/releases/refusals.ts";
import { type Release, releases } from "../../support/releases/releases.ts";
import { Build } from "./build.ts";
import { markerOf } from "./fill.ts";
import { databasesIn, dumpOf, hashesOf } from "./folder.ts";
import { ALARM_LOG, hasNamedTimers, type Layout, type Left, leaveData, prefixes, varsOf } from "./leave.ts";
import { append, eventually, get, logPath, User, WORKER } from "./user.ts";
import { workOf } from "./work.ts";

const layouts: Readonly<Record<string, Layout>> = {
  "one shard": { nodes: 3, shards: 1, largeBytes: 700_000 },
  "several shards": { nodes: 3, shards: 2, largeBytes: 20_000 },
};

/** The data of one release in one layout, and the clusters that the tests start for it. */
class Case {
  readonly release: Release;
  readonly layout: Layout;
  #folder = "";
  build!: Build;
  left!: Left;

  constructor(release: Release, layout: Layout) {
    this.release = release;
    this.layout = layout;
    beforeAll(async () => {
      this.#folder = mkdtempSync(join(tmpdir(), "timberline-stored-"));
      this.build = Build.of(release);
      this.left = await leaveData(release, this.build, layout, this.#folder);
    });
    afterAll(() => {
      this.build[Symbol.dispose]();
      rmSync(this.#folder, { recursive: true });
    });
  }

  /** A new data folder, which is empty or a copy of another. */
  folder(original?: string): string {
    const data = mkdtempSync(join(this.#folder, "data-"));
    if (original !== undefined) cpSync(original, data, { recursive: true });
    return data;
  }

  async start(data: string, build = Build.current, layout = this.layout): Promise<User> {
    const options = { data, nodes: layout.nodes, worker: WORKER, vars: varsOf(layout) };
    return new User(await build.start(options), this.#folder);
  }

  startEmpty(): Promise<User> {
    return this.start(this.folder(), Build.current, { ...this.layout, nodes: 1 });
  }
}

/** Starts a cluster before the tests of a group, and stops it after them. */
function useUser(start: () => Promise<User>): { user: User } {
  const held = {} as { user: User };
  beforeAll(async () => {
    held.user = await start();
    return () => held.user.cluster.stop();
  });
  return held;
}

function testWork({ release }: Case, held: { readonly user: User }): void {
  const filled = { prefixes, hasNamedTimers: hasNamedTimers(release) };
  test.each(workOf(filled))("%s", (_, work) => work(held.user, filled));
}

/** The logs that `/v1/changes` lists without a cursor must be those that exist. */
async function expectAllInChanges(user: User): Promise<void> {
  const listed = async (path: string, isLast: (page: { cursor: unknown; complete?: boolean }) => boolean) => {
    const logs: { name: string; tail: number; deleted?: boolean }[] = [];
    for (let query = ""; ; ) {
      const page = await user.send(get(`${path}?limit=1000${query}`));
      logs.push(...page.logs);
      if (isLast(page)) break;
      query = `&cursor=${encodeURIComponent(page.cursor)}`;
    }
    return Object.fromEntries(logs.filter(({ deleted }) => !deleted).map(({ name, tail }) => [name, tail]));
  };
  const existing = await listed("/v1/logs", ({ cursor }) => cursor === null);
  expect(Object.keys(existing)).toContain("paged/kinds");
  expect(await listed("/v1/changes", ({ complete }) => complete === true)).toEqual(existing);
}

async function expectEqualReplicas(user: User): Promise<void> {
  await user.run("doctor", "--compare");
  const { verdicts } = await user.send(get("/v1/cluster"));
  expect(verdicts.filter(({ kind }: { kind: string }) => !/^(handler-|dead-letters)/.test(kind))).toEqual([]);
}

function testRestore(given: Case, backup: () => string): void {
  const held = useUser(async () => {
    const user = await given.startEmpty();
    await user
      .run("restore", backup(), "--yes")
      .catch((error) => user.cluster.stop().then(() => Promise.reject(error)));
    return user;
  });
  test("it answers as the release did", () =>
    expectSameAnswers(held.user.ask, given.left.evidence, "restore"));
  test("/v1/changes lists its logs", () => expectAllInChanges(held.user));
  testWork(given, held);
}

function testOpening(given: Case): void {
  let data = "";
  let newBackup = "";
  const held = useUser(() => {
    data = given.folder(given.left.data);
    return given.start(data);
  });
  const expectWhole = () => expectSameAnswers(held.user.ask, given.left.evidence, "in place");

  test("a timer that the release has set fires by itself", async () => {
    await eventually(async () => expect(await held.user.values(ALARM_LOG)).toEqual([{ ring: "alarm" }]));
  });
  test("it answers as the release did", expectWhole);
  test("/v1/changes lists the old logs", () => expectAllInChanges(held.user));
  test("its replicas are equal", () => expectEqualReplicas(held.user));

  test("it is whole after an append and a restart", async () => {
    await held.user.send(append("new", [{ json: "by today's build" }]));
    const { rollback } = await held.user.send(get("/v1/cluster"));
    expect(rollback).toMatchObject({ possible: given.release.duties.includes("roll back") });
    await held.user.cluster.stop();
    const stopped = given.folder(data);
    held.user = await given.start(data);
    expect(await held.user.values("new")).toEqual(["by today's build"]);
    await expectWhole();
    await expectRollback(given, stopped);
  });

  test("it is whole at a new member that leads, and after a split", async () => {
    const { user } = held;
    const shard = given.layout.shards > 1 ? ["--shard", "0"] : [];
    await user.run("members", "replace", "2", ...shard);
    await user.run("transfer", "4", ...shard);
    await expectWhole();
    await expectEqualReplicas(user);
    newBackup = await user.backUp();
    await user.run("shards", "split");
    await expectWhole();
    // Each shard has split. Today's build has made the new nodes, but they have copied the release's keys.
    const { shards } = await user.send(get("/v1/cluster"));
    const rollback = { possible: given.release.duties.includes("roll back") };
    expect(shards).toMatchObject(Array(2 * given.layout.shards).fill({ rollback }));
  });

  testWork(given, held);

  test("an erasure removes the old bytes, and the replicas are still equal", async () => {
    const { user } = held;
    for (const prefix of prefixes) {
      await user.run("erase", "--prefix", `${prefix}/`, "--yes");
      expect((await user.ask(get(logPath(`${prefix}/kinds`)))).status).toBe(404);
    }
    for (const handler of ["ledger", "billing"])
      expect(await user.send(get(`/v1/handlers/${handler}`))).toMatchObject({ dead_letters: 0, timers: 0 });
    await eventually(() => {
      const rows = databasesIn(data).map(dumpOf).join();
      expect(
        prefixes.filter((prefix) => rows.includes(Buffer.from(markerOf(prefix)).toString("hex"))),
      ).toEqual([]);
    });
    expect(await user.values(ALARM_LOG)).toEqual([{ ring: "alarm" }]);
    await expectEqualReplicas(user);
  });

  describe("a new backup of it", () => testRestore(given, () => newBackup));
}

/** The release must open what today's build has written, or else refuse it and change nothing. */
async function expectRollback(given: Case, data: string): Promise<void> {
  if (!given.release.duties.includes("roll back")) {
    const before = hashesOf(data);
    await expect(given.start(data, given.build).then((user) => user.cluster.stop())).rejects.toThrow(
      /format/,
    );
    expect(hashesOf(data)).toEqual(before);
    return;
  }
  await using user = await given.start(data, given.build);
  expect(await user.values("new")).toEqual(["by today's build"]);
  await expectSameAnswers(user.ask, given.left.evidence, "in place");
}

function testRefusal(given: Case): void {
  test("its folder is refused with both formats and the way out, and the release still opens it", async () => {
    const { release, left } = given;
    const data = given.folder(left.data);
    const refusal = await given
      .start(data)
      .then((user) => user.cluster.stop().then(() => "it has started"), String);
    expectWayOut(refusal, release, { old: release.schema, today: SCHEMA_VERSION });
    expect(hashesOf(data)).toEqual(hashesOf(left.data));
    await using user = await given.start(data, given.build);
    await expectSameAnswers(user.ask, left.evidence, "in place");
  });
}

function testSingleLogs(given: Case): void {
  test("single logs of its backup restore into a cluster that has others", async () => {
    await using user = await given.startEmpty();
    await user.send(append("other", [{ json: 1 }]));
    const logs = [
      "keys",
      "archived",
      "snapshot",
      "consumed",
      "accounts/calls",
      "accounts/timers",
      "accounts/new-never",
    ];
    for (const log of logs.map((log) => `logged/${log}`)) {
      await user.run("restore", given.left.backup, "--log", log, "--yes");
      await expectSameAnswers(user.ask, partOf(given.left.evidence, log), "restore");
    }
    await user.post("/mend");
    await user.post("/v1/handlers/ledger/dead-letters/retry", {});
    await eventually(async () => expect((await user.account("logged/accounts/new-never")).sum).toBe(102));
  });
}

function testImports(given: Case): void {
  test("its exports import", async () => {
    await using user = await given.startEmpty();
    for (const [log, file] of given.left.exports) {
      await user.run("import", log, file);
      await expectSameAnswers(user.ask, importedPart(given.left.evidence, log), "restore");
    }
    expect(given.left.exports.size).toBeGreaterThan(0);
  });
}

for (const release of releases)
  for (const [title, layout] of Object.entries(layouts)) {
    const must = release.duties.includes.bind(release.duties);
    if (layout.shards > 1 && !must("restore")) continue;
    describe(`${release.name} with ${title}`, () => {
      const given = new Case(release, layout);
      if (must("open")) describe("opened in place", () => testOpening(given));
      if (must("restore")) describe("restored", () => testRestore(given, () => given.left.backup));
      if (layout.shards > 1) return;
      if (!must("open")) testRefusal(given);
      if (must("restore")) testSingleLogs(given);
      if (must("import")) testImports(given);
    });
  }

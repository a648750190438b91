/** A retried dead letter reaches the state of its own log, and never that of a later log with its name. */
import { afterEach, describe, expect, it, vi } from "vitest";
import { type BackupContents, selectAllLogs, selectOneLog } from "../../../../src/backup/contents.ts";
import { sortableNumber } from "../../../../src/base/sortable.ts";
import { handlerKeys } from "../../../../src/handlers/rules/keys.ts";
import { letterId } from "../../../../src/handlers/rules/letters.ts";
import { defineHandler, type HandlerContext } from "../../../../src/handlers/runner/definition.ts";
import { LAYER_LOG } from "../../../../src/log/limits.ts";
import { createCommand } from "../../../../src/log/state.ts";
import { nullCodec, schema } from "../../../../src/log/state-machine/schema.ts";
import { TypedKey } from "../../../../src/log/state-machine/typed-keys.ts";
import { toSeq } from "../../../../src/log/types.ts";
import { stepsFrom } from "../../../support/backup/rounds.ts";
import { minuteMs } from "../../../support/handlers/leader/handler-app.ts";
import { Ledger } from "../../../support/handlers/leader/ledger.ts";
import { fileOf, importLog } from "../../../support/handlers/leader/restoring.ts";
import { batchOf } from "../../../support/handlers/rules/records.ts";

const name = "in/a";

/** The amount that becomes a dead letter. All others add up to less. */
const FAILED = 100;

const fork = (app: Ledger, subOffset: number): void =>
  app.do(createCommand(name, { fork: { sourceName: "source", anchor: 1, subOffset, at: null } }));

/** Without `from`, it restores the whole backup. */
async function restore(app: Ledger, file: readonly Uint8Array[], from?: string): Promise<void> {
  const select = (contents: BackupContents) =>
    from === undefined ? selectAllLogs(contents) : (selectOneLog(contents, from, name) ?? expect.fail());
  const options = { from: `backup ${app.entries}`, epoch: app.entries };
  for (const step of await stepsFrom(file, options, select)) app.do(step);
  await app.pass(1_000);
}

/** Only a new log continues the positions of its name. The others repeat them. */
const beginnings: Record<string, (app: Ledger) => unknown> = {
  "a new log": (app) => app.do(createCommand(name)),
  "a fork": (app) => fork(app, 0),
  "a fork within a record": (app) => fork(app, 1),
  "a copy": async (app) => restore(app, await fileOf(app), "source"),
  "an import": async (app) => {
    importLog(app, name, toSeq(0), [{ ...batchOf([1]), start: toSeq(0), timestamp: 1 }]);
    // The leader refuses an operation that is dated before the previous one.
    await app.pass(minuteMs);
    app.replay(name, 0);
  },
};

const kinds = Object.keys(beginnings);

/** The clock may be set back before the log begins, so that it is behind the source's record. */
async function withLetter(kind: string, leapMs: number): Promise<Ledger> {
  const app = await new Ledger({ nodes: 1 }).open();
  await app.pass(10 * minuteMs);
  app.append("source", 1);
  await app.pass(100);
  app.cluster.jumpClocks(leapMs);
  await beginnings[kind]?.(app);
  app.broken.add(FAILED);
  await app.add(FAILED, 2);
  await app.until(() => app.letters().length === 1);
  app.broken.clear();
  return app;
}

async function retry(app: Ledger) {
  const before = app.state()[0] ?? 0;
  app.redrive();
  await app.pass(1_000);
  return { added: (app.state()[0] ?? 0) - before, errors: app.letters().map(({ error }) => error) };
}

describe.each([0, -minuteMs])("with a clock that leaps by %i ms", (leapMs) => {
  it.each(kinds.flatMap((first) => kinds.map((next) => [first, next])))(
    "a letter of %s does not reach %s that takes its name",
    async (first, next) => {
      const app = await withLetter(first, leapMs);
      app.do({ kind: "delete", name });
      app.cluster.jumpClocks(leapMs);
      await beginnings[next]?.(app);
      await app.add(4, 8);
      await app.until(() => (app.state()[0] ?? 0) >= 12);
      expect(await retry(app)).toEqual({ added: 0, errors: [expect.stringContaining("log is deleted")] });
    },
  );

  describe.each(kinds)("a letter of %s is applied once", (kind) => {
    const applied = { added: FAILED, errors: [] };

    it("in that log", async () => {
      expect(await retry(await withLetter(kind, leapMs))).toEqual(applied);
    });

    it("after that log was deleted and restored", async () => {
      const app = await withLetter(kind, leapMs);
      const file = await fileOf(app);
      app.do({ kind: "delete", name });
      await restore(app, file, name);
      expect(await retry(app)).toEqual(applied);
    });

    it.each([0, 3])("after a trim to %i and a restore into a new cluster", async (before) => {
      const original = await withLetter(kind, leapMs);
      await original.add(4, 8);
      await original.until(() => (original.state()[0] ?? 0) >= 14);
      original.trim(before);
      const file = await fileOf(original);
      const app = await new Ledger({ nodes: 1 }).open();
      await restore(app, file);
      expect(await retry(app)).toEqual(applied);
    });
  });
});

it("a letter does not reach a state that was restored from before its record", async () => {
  const app = await new Ledger({ nodes: 1 }).open();
  await app.add(1);
  const file = await fileOf(app);
  app.broken.add(FAILED);
  await app.add(FAILED);
  app.broken.clear();
  app.do({ kind: "delete", name });
  await restore(app, file, name);
  expect(await retry(app)).toEqual({ added: 0, errors: [expect.stringContaining("log is deleted")] });
});

describe("a letter of schema 8, whose origin is its log's creation time,", () => {
  afterEach(() => void vi.restoreAllMocks());

  async function withEarlyLetter(kind: string): Promise<Ledger> {
    const app = await withLetter(kind, 0);
    const logs = app.cluster.node(app.leader()).deps?.storage.committed ?? expect.fail();
    const [letter = expect.fail()] = app.letters();
    const early = { ...letter, origin: sortableNumber(logs.incarnation(name)?.state.createdAt ?? 0) };
    const put = (id: string, value: Uint8Array | null) =>
      app.do({ kind: "metadata", name: LAYER_LOG, key: family.at(id).key, value, expectedVersion: null });
    put(letterId(letter), null);
    put(letterId(early), family.at("").encode(early));
    return app;
  }

  const family = handlerKeys.letters("bill");

  /** From now on, all shards lack the key `origin`, as those of schema 8 do. */
  const upgrade = () =>
    vi.spyOn(schema, "origin").mockReturnValue(new TypedKey("c/none", nullCodec) as never);

  async function restoreElsewhere(original: Ledger): Promise<Ledger> {
    const app = await new Ledger({ nodes: 1 }).open();
    await restore(app, await fileOf(original));
    return app;
  }

  it("of an output or a timer keeps its origin in a restore, and so stays apart from the others", async () => {
    const targets = ["out/1", "out/2", "out/3"];
    const run = (_: unknown, { emit }: HandlerContext): void => {
      for (const target of targets) emit(target, { json: 1 });
      emit("out/1", { json: 2 }, { delay: 1_000 });
    };
    const [original, app] = [new Ledger({ nodes: 1 }), new Ledger({ nodes: 1 })];
    for (const one of [original, app])
      await one.deployAll([defineHandler("bill", { logs: "in/*" }, { form: "record", run })]);
    for (const target of targets) original.do(createCommand(target, { closed: true }));
    await original.add(1);
    await original.until(() => original.letters().length === 4);
    const letters = original.letters();
    upgrade();
    await restore(app, await fileOf(original));
    expect(app.letters().map(letterId)).toEqual(letters.map(letterId));
  });

  const refused = { added: 0, errors: [expect.stringContaining("log is deleted")] };

  describe.each([
    ["in place", async (app: Ledger) => app],
    ["after a restore", restoreElsewhere],
  ])("%s", (_, carry) => {
    it.each(kinds.flatMap((first) => kinds.map((next) => [first, next])))(
      "of %s never reaches %s that takes its name",
      async (first, next) => {
        const original = await withEarlyLetter(first);
        original.do({ kind: "delete", name });
        await beginnings[next]?.(original);
        await original.add(4, 8);
        await original.until(() => (original.state()[0] ?? 0) >= 12);
        upgrade();
        const app = await carry(original);
        // The first refusal writes the letter again.
        expect([await retry(app), await retry(app)]).toEqual([refused, refused]);
      },
    );

    it.each(kinds)("of %s is applied once, even if its first retry fails", async (kind) => {
      const original = await withEarlyLetter(kind);
      upgrade();
      const app = await carry(original);
      app.broken.add(FAILED);
      expect(await retry(app)).toEqual({ added: 0, errors: [expect.stringContaining("out of ink")] });
      app.broken.clear();
      expect(await retry(app)).toEqual({ added: FAILED, errors: [] });
    });

    it.each(["a new log", "a fork"])(
      "of %s is applied after that log was deleted and restored",
      async (kind) => {
        const original = await withEarlyLetter(kind);
        const file = await fileOf(original);
        original.do({ kind: "delete", name });
        upgrade();
        await restore(original, file, name);
        expect(await retry(await carry(original))).toEqual({ added: FAILED, errors: [] });
      },
    );
  });
});

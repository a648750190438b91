import { describe, expect, test } from "vitest";
import { encodeFrame } from "../../../../src/backup/frames.ts";
import { HOLD_KEY, holdCommand } from "../../../../src/backup/hold.ts";
import { BackupPosition } from "../../../../src/backup/sections.ts";
import { downloadBackup } from "../../../../src/client/download-backup.ts";
import type { HandlerContext, HandlerRecord } from "../../../../src/handlers/runner/definition.ts";
import { BACKUPS_LOG } from "../../../../src/log/limits.ts";
import { createCommand } from "../../../../src/log/state.ts";
import { ScriptedNodes } from "../../../simulation/scripted/nodes.ts";
import { connectionTo } from "../../../support/backup/files.ts";
import { HandlerApp, nameIn } from "../../../support/handlers/leader/handler-app.ts";
import { laterApp, restore } from "../../../support/handlers/leader/restoring.ts";
import { newIsolate } from "../../../support/routing/running-nodes.ts";

/** Each source emits to the other shard. */
const up = { source: nameIn("main", "in/"), target: nameIn("main~8", "out") };
const down = { source: nameIn("main~8", "in/"), target: nameIn("main", "out") };

describe.each([
  ["outputs", undefined],
  ["timers", { delay: 100 }],
])("%s between shards", (_, options) => {
  const forward = ({ json }: HandlerRecord, { log, emit }: HandlerContext) =>
    emit((log === up.source ? up : down).target, { json }, options);

  async function splitApp(): Promise<HandlerApp> {
    const app = await new HandlerApp().deploy({}, forward, null);
    app.do(createCommand(BACKUPS_LOG));
    app.split();
    await app.untilIdle();
    return app;
  }

  /** Backs up while both sources get a record before each request. `pauseMs` gets that request's number. */
  async function expectExactlyOnce(pauseMs: (request: number) => number): Promise<readonly string[]> {
    const app = await splitApp();
    const paths: string[] = [];
    const connection = connectionTo(newIsolate(new ScriptedNodes(app.cluster)), async (path) => {
      paths.push(path);
      for (const { source } of [up, down]) app.append(source, paths.length);
      await app.pass(pauseMs(paths.length));
    });
    const file: Uint8Array[] = [];
    const append = async (payload: Uint8Array) => void file.push(encodeFrame(payload));
    await downloadBackup(connection, { position: new BackupPosition(), append });
    await app.pass(2_000);
    const copy = await (await laterApp()).deploy({}, forward, null);
    await restore(copy, file);
    for (const one of [app, copy])
      for (const { source, target } of [up, down])
        expect(one.read(target).toSorted()).toEqual(one.read(source).toSorted());
    expect(copy.read(up.source).length).toBeGreaterThan(3);
    return paths.filter((path) => path.endsWith("/hold"));
  }

  test("are stored exactly once after a backup under load is restored", async () => {
    expect(await expectExactlyOnce(() => 1_500)).toHaveLength(1);
  });

  test("go on when a hold expires, and the backup takes another", async () => {
    expect(await expectExactlyOnce((request) => (request === 5 ? 20_000 : 1_500))).toHaveLength(2);
  });

  test("stay held through a split and a failover", async () => {
    const app = await new HandlerApp().deploy({}, forward, null);
    const api = newIsolate(new ScriptedNodes(app.cluster));
    const { json: hold } = await api.sendJson("POST", "/v1/cluster/backup/hold", { hold_ms: 120_000 });
    app.split();
    app.cluster.makeLeader("main/2");
    for (const { source } of [up, down]) app.append(source, 1);
    await app.pass(5_000);
    const outputs = () => [up, down].flatMap(({ target }) => app.read(target));
    expect([outputs(), app.calls.length, app.status()?.failingLogs]).toEqual([[], 2, 0]);
    expect((await api.sendJson("POST", "/v1/cluster/backup/release", hold)).json).toEqual({ intact: true });
    await app.pass(2_000);
    expect(outputs()).toEqual([1, 1]);
  });

  test("that are in flight when a hold begins are not recorded as delivered", async () => {
    const app = await splitApp();
    const { handlers } = app.cluster.machine("main/1");
    const { append } = handlers;
    const sends: (() => void)[] = [];
    handlers.append = (...args) => void sends.push(() => append(...args));
    app.append(up.source, 1);
    await app.until(() => sends.length > 0);
    app.do(holdCommand(app.now, 10_000));
    sends[0]?.();
    await app.pass(5_000);
    expect([app.read(up.target), sends.length]).toEqual([[1], 1]);
    await app.until(() => sends.length === 2);
  });

  test("are not sent by a leader that can't commit the end of an expired hold", async () => {
    const app = await splitApp();
    app.do(holdCommand(app.now, 3_000));
    app.append(up.source, 1);
    await app.pass(2_990);
    for (const follower of ["main/2", "main/3"]) app.down.add(follower);
    await app.pass(10_000);
    expect(app.keys(HOLD_KEY, BACKUPS_LOG)).toEqual([]);
    expect(app.read(up.target)).toEqual([]);
  });
});

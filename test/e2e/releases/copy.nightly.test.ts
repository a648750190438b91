/** The ways out of a38fe576, whose data can't be opened in place: `scripts/copy-cluster.ts`, and exports. */

import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { BACKUP_VERSION } from "../../../src/backup/sections.ts";
import { pack } from "../../../src/base/packed.ts";
import { SCHEMA_VERSION } from "../../../src/node/database/node-row.ts";
import { releaseNamed } from "../../support/releases/releases.ts";
import { waitFor } from "../../support/wait.ts";
import { Build, type Running } from "./build.ts";
import { newFolder, proxyTo, send, startCopy, startWithHandlers } from "./copy/clusters.ts";
import {
  contentsOf,
  failedCall,
  fill,
  linesOf,
  mixedWrites,
  nextOfProducer,
  pendingCall,
  repeatableWrites,
  trimmedCall,
  trimmedWrite,
  untilCollected,
  write,
} from "./copy/fill.ts";
import { hashesOf } from "./folder.ts";

const namesIn = async ({ client }: Running): Promise<string[]> =>
  (await Array.fromAsync(client.logs())).map(({ name }) => name);

const mailsOf = ({ logged }: Running): string[] => logged.filter((line) => line.startsWith("mail "));

describe("the copy of a38fe576", () => {
  let release: Build;
  beforeAll(() => {
    release = Build.of(releaseNamed("a38fe576"));
    return () => release[Symbol.dispose]();
  });

  describe("with two shards and all kinds of data", () => {
    const vars = { TIMBERLINE_PUBLIC_LOGS: "on", TIMBERLINE_ARCHIVE_SEGMENT_BYTES: "200000" };
    let old: Running;
    let fresh: Running;
    let before: Awaited<ReturnType<typeof contentsOf>>;
    beforeAll(async () => {
      old = await startWithHandlers(release, { ...vars, TIMBERLINE_SHARDS: "2" });
      fresh = await startWithHandlers(Build.current, vars);
      await fill(old);
      before = await contentsOf(old);
    });
    afterAll(() => Promise.all([old?.stop(), fresh?.stop()]));

    test("resumes after each interruption, only reads the old cluster, and ends with the same data", async () => {
      const asked: string[] = [];
      using source = await proxyTo(old, (method, path) => asked.push(`${method} ${path}`));
      let kills = 0;
      // Each run gets further than the last one, and dies with a request in flight.
      for (let allowed = 5; ; allowed += 2) {
        let writes = 0;
        using target = await proxyTo(fresh, (method) => method !== "GET" && ++writes > allowed && run.kill());
        const run = startCopy(source, target);
        const { code, stdout, stderr } = await run.ended;
        if (code === null) kills += 1;
        if (code === null) continue;
        expect({ code, stderr }).toEqual({
          code: 0,
          stderr: expect.stringContaining("paused handler paused"),
        });
        expect(stdout).toContain(`fully copied: ${Object.keys(before.logs).length} logs`);
        break;
      }

      expect(kills).toBeGreaterThan(2);
      expect(
        asked.filter((line) => !/^GET \/v1\/(handlers$|cluster\/backup\?.*salvage=true)/.test(line)),
      ).toEqual([]);
      expect(await contentsOf(fresh)).toEqual(before);
      expect(await contentsOf(old)).toEqual(before);
    });

    test("keys, producers and calls answer a repeat as before", async () => {
      const essence = ({ status, body }: Awaited<ReturnType<typeof write>>) => {
        const { start, end, seq, duplicate, result, type } = body;
        return { status, start, end, seq, duplicate, result, problem: type?.split(/[/#]/).at(-1) };
      };
      for (const one of [...repeatableWrites, failedCall]) {
        const expected = essence(await write(old, one));
        expect(expected).toMatchObject(one === failedCall ? { problem: "call-failed" } : { duplicate: true });
        expect.soft(essence(await write(fresh, one)), JSON.stringify(one)).toEqual(expected);
      }
      const other = { ...mixedWrites[0], body: '{"records":[{"data":"other"}]}' };
      // The fingerprint of a trimmed batch is lost, so its repeat looks like other records.
      for (const one of [other, trimmedWrite])
        expect(essence(await write(fresh, one)).problem).toBe("batch-mismatch");
      expect(await contentsOf(fresh)).toEqual(before);
      expect((await write(fresh, nextOfProducer("mixed"))).body).toMatchObject({
        start: 6,
        duplicate: false,
      });
    });

    test("a deleted log stays deleted, and its name goes on at its end", async () => {
      const log = fresh.client.log("deleted");
      await expect(log.append({ data: "late" })).rejects.toMatchObject({
        problem: { kind: "log-not-found" },
      });
      expect(await log.create()).toMatchObject({ tail: 1 });
    });

    test("the handlers go on, and get each record once", async () => {
      const { client } = fresh;
      await client.log("mails").append({ json: 2 });
      await client.log("ledger/a").append({ json: { add: 30 } });
      await client.handler("paused").resume();
      await client.handler("ledger").retryDeadLetters();
      await waitFor(async () => expect((await client.handler("ledger").get()).deadLetters).toBe(0));
      await client.handlersIdle();

      const handled = async (log: string) =>
        (await Array.fromAsync(client.log<{ seq: number }>(`audit/${log}`).read())).map(
          ({ json }) => json?.seq,
        );
      expect((await handled("ledger/a")).toSorted()).toEqual([0, 1, 3, 4]);
      expect((await client.handler("ledger").state("ledger/a")).state).toEqual({ sum: 1_036 });
      expect(await handled("paused/a")).toEqual([0, 1, 2]);
      expect((await write(fresh, pendingCall)).body).toMatchObject({ duplicate: true, result: 32 });
      await waitFor(() => expect(mailsOf(fresh)).toEqual([expect.stringMatching(/^mail 2 /)]));
    });

    test("records keep the ids that handlers have passed to other services", async () => {
      await fresh.client.handler("mail").replay();
      await waitFor(() => expect(mailsOf(fresh)).toHaveLength(4));
      expect(mailsOf(fresh).slice(1, 3)).toEqual(mailsOf(old));
    });

    test("another run changes nothing in a cluster that is in use", async () => {
      await fresh.client.cluster().limit("acme/", { logs: 9 });
      await fresh.client.log("fork-of-fork").delete();
      const used = await contentsOf(fresh);
      const { code, stderr } = await startCopy(old, fresh).ended;
      expect({ code, stderr }).toEqual({ code: 1, stderr: expect.stringContaining("Nothing was done") });
      expect(await contentsOf(fresh)).toEqual(used);
    });

    test("an export imports exactly, and still deduplicates", async () => {
      const file = join(newFolder(), "mixed.ndjson");
      expect(await old.cli("export", "mixed", "--output", file)).toMatchObject({ code: 0 });
      await using other = await Build.current.start({ data: newFolder() });
      expect(await other.cli("import", "mixed", file)).toMatchObject({ code: 0 });
      expect(await linesOf(other, "mixed")).toEqual(await linesOf(old, "mixed"));
      for (const one of mixedWrites)
        expect((await write(other, one)).body).toMatchObject({ duplicate: true });
    });
  });

  test("names a pending timer and fails, but copies the rest", async () => {
    await using old = await startWithHandlers(release);
    await using fresh = await startWithHandlers(Build.current);
    await old.client.handler("ledger").call("ledger/a", { json: { add: 4, delay: "1h" } });
    const [timer] = await Array.fromAsync(old.client.handler("ledger").timers());
    const due = new Date(timer?.dueAt ?? 0).toISOString();

    // A second run finds nothing left to copy, which must not look like a success.
    for (const _ of ["first", "second"]) {
      const { code, stdout, stderr } = await startCopy(old, fresh).ended;
      expect({ code, stdout }).toEqual({ code: 1, stdout: "" });
      expect(stderr).toContain(`timer of ledger, due at ${due}: 1 record for audit/ledger/a, from record 0`);
    }
    expect(await fresh.client.handler("ledger").state("ledger/a")).toMatchObject({ state: { sum: 4 } });
  });

  test("names all else that it can't carry", async () => {
    await using old = await startWithHandlers(release);
    await using fresh = await startWithHandlers(Build.current);
    const { client } = old;
    await write(old, trimmedCall);
    await client.log("ledger/trimmed").trim(1);

    // An import that never ends holds back the outputs to its log.
    const step = { kind: "begin", start: 0, beyond: 0, createdAt: 1, contentType: null, fork: null };
    const body = new Uint8Array(pack([{ kind: "restore", name: "audit/ledger/a", from: "import", step }]));
    await send(old, "POST", "cluster/restore", body, {
      "Content-Type": "application/vnd.timberline.restore",
    });
    await client.log("ledger/a").append({ json: {} });

    // The imported log has the creation time of the deleted one, whose dead letter is still open.
    const file = join(newFolder(), "b.ndjson");
    await client.log("paused/b").append({ json: { fails: "before" } });
    await waitFor(async () => expect((await client.handler("paused").get()).deadLetters).toBe(1));
    await client.handler("paused").pause();
    await old.cli("export", "paused/b", "--output", file);
    await client.log("paused/b").delete();
    await old.cli("import", "paused/b", file);
    await untilCollected(old, ["0"]);

    const { code, stderr } = await startCopy(old, fresh).ended;
    expect(code).toBe(1);
    expect(stderr.trim().split("\n- ").slice(1).sort()).toEqual([
      "an undelivered output of ledger: 1 record for audit/ledger/a, from record 0 of ledger/a",
      "the dead letter of paused for record 0 of paused/b",
      "the rest of audit/ledger/a, whose import or restore never ended",
      "the result of the call seven in ledger/trimmed, whose record is trimmed",
    ]);
    expect((await write(fresh, trimmedCall)).body.type).toContain("batch-mismatch");
  });

  test("fails after any change during the copy, and leaves the handlers paused", async () => {
    await using old = await startWithHandlers(release);
    const log = old.client.log("orders");
    await log.append([{ data: "a" }, { data: "b" }]);
    await old.client.handler("ledger").call("ledger/a", { json: {} });
    const changes = Object.entries({
      append: ["log orders", () => log.append({ data: "c" })],
      trim: ["log orders", () => log.trim(1)],
      consumer: ["log orders", () => log.consumer("billing").move(2)],
      snapshot: ["log orders", () => log.saveSnapshot(2, { json: 2 })],
      fence: ["log orders", () => log.fence("token")],
      creation: ["log other", () => old.client.log("other").create()],
      deletion: ["log other", () => old.client.log("other").delete()],
      limit: ["tenant acme/", () => old.client.cluster().limit("acme/", { logs: 1 })],
      pause: ["handler mail", () => old.client.handler("mail").pause()],
    } as const);
    for (const [what, [subject, change]] of changes) {
      await using fresh = await startWithHandlers(Build.current);
      let changed: Promise<unknown> | undefined;
      using target = await proxyTo(fresh, (method) => {
        if (method === "POST") changed ??= change();
        return changed;
      });
      const { code, stderr } = await startCopy(old, target).ended;
      expect({ code, stderr }, what).toEqual({
        code: 1,
        stderr: expect.stringContaining(`copy: ${subject}.`),
      });
      expect(await fresh.client.handler("ledger").get()).toMatchObject({ status: "paused" });
      if (what !== "append") continue;
      expect(await startCopy(old, fresh).ended).toMatchObject({ code: 1, stdout: "" });
    }
  });

  test("is not disturbed by an election, retention or an expiry", async () => {
    await using old = await startWithHandlers(release);
    await using fresh = await startWithHandlers(Build.current);
    const [aging, expiring] = [old.client.log("aging"), old.client.log("expiring")];
    await aging.create({ retention: { ageMs: 15_000 } });
    await aging.append({ data: "a" });
    await expiring.create({ expiresAt: Date.now() + 15_000 });
    let waited: Promise<unknown> | undefined;
    const wait = async (): Promise<void> => {
      const { leader } = await old.client.cluster().status();
      await old.client.cluster().transfer(leader === 1 ? 2 : 1);
      await waitFor(async () => expect((await aging.describe()).earliest).toBe(1));
      await waitFor(async () => expect(await namesIn(old)).toEqual(["aging"]));
    };
    using target = await proxyTo(fresh, (method) => {
      if (method === "POST") waited ??= wait();
      return waited;
    });
    const { code, stdout, stderr } = await startCopy(old, target).ended;
    expect(code, stderr).toBe(0);
    expect(stdout).toContain("fully copied");
  });

  test("writes nothing if it must not begin", async () => {
    await using old = await startWithHandlers(release);
    await using fresh = await startWithHandlers(Build.current);
    const writes: string[] = [];
    using target = await proxyTo(fresh, (method, path) => method !== "GET" && writes.push(path));
    const expectRefusal = async (run: ReturnType<typeof startCopy>, text: string): Promise<void> => {
      const { code, stderr } = await run.ended;
      expect({ code, stderr, writes }).toEqual({
        code: 1,
        stderr: expect.stringContaining(text),
        writes: [],
      });
    };
    await expectRefusal(startCopy(old, target, "wrong"), "Can't read the old cluster");
    await expectRefusal(startCopy(target, old), "runs a later version");
    expect(await startCopy(old, old).ended).toMatchObject({ code: 2 });

    using busy = await proxyTo(old, () => old.client.log("orders").append({ data: "more" }));
    await expectRefusal(startCopy(busy, target), "still changing: log orders");

    await old.client.log("stops").append({ json: 1 });
    await expectRefusal(startCopy(old, target), "The handler stops has not handled all of stops");

    await old.client.handler("stops").pause();
    await fresh.client.log("orders").append({ data: "mine" });
    await expectRefusal(startCopy(old, target), "the new cluster has other logs");
  });

  test("today's build refuses its data folder and its backup, and names the way out", async () => {
    const data = newFolder();
    const backup = join(newFolder(), "old.backup");
    {
      await using old = await release.start({ data });
      await old.client.log("orders").append({ data: "a" });
      expect(await old.cli("backup", backup)).toMatchObject({ code: 0 });
    }
    const stored = hashesOf(data);
    expect(stored).toHaveLength(3);
    const refusal = await Build.current
      .start({ data })
      .then((started) => started.stop().then(() => "It started."), String);
    await using fresh = await Build.current.start({ data: newFolder() });
    const { code, stderr } = await fresh.cli("restore", backup);

    expect(code).toBe(1);
    for (const [message, format] of [
      [refusal, SCHEMA_VERSION],
      [stderr, BACKUP_VERSION],
    ] as const) {
      expect.soft(message).toMatch(/format 1\b/);
      expect.soft(message).toMatch(new RegExp(`\\b${format}\\b`));
      expect.soft(message).toContain("scripts/copy-cluster.ts");
    }
    expect(await namesIn(fresh)).toEqual([]);
    expect(hashesOf(data)).toEqual(stored);
    await using again = await release.start({ data });
    expect(await linesOf(again, "orders")).toEqual([expect.stringContaining('"data":"a"')]);
  });
});

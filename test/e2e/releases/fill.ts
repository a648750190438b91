/** Stores some of everything in a release's cluster, and notes what the release answers about it. */

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { type Exchange, essenceOf, type Question } from "../../support/releases/evidence.ts";
import { accountsOf, beginLog, FAILED, histories, replaceLogs } from "./letters.ts";
import { append, call, eventually, get, getState, list, logPath, User } from "./user.ts";

/** So that a few kilobytes make several segments. */
export const SMALL_SEGMENTS = { TIMBERLINE_ARCHIVE_SEGMENT_BYTES: "1000" };

/** The logs whose exports are imported. */
export const exportedLogs = ["kinds", "large", "keys", "producers", "trimmed", "archived", "fork"];

export interface Filling {
  /** Each name begins with this and a slash. */
  readonly prefix: string;
  /** The size of the large record. From 8 KiB on, a batch gets a row of its own. */
  readonly largeBytes: number;
  /** Whether the release has `setTimer`, and calls on behalf of a user. */
  readonly hasNamedTimers: boolean;
}

/** The first record of a fill. It is found in the rows of a database. */
export const markerOf = (prefix: string): string => `the first record of ${prefix}`;

export const producer = (id: string, epoch: number, seq: number) => ({
  "Producer-Id": id,
  "Producer-Epoch": String(epoch),
  "Producer-Seq": String(seq),
});

const numbered = (count: number) => Array.from({ length: count }, (_, n) => ({ json: { n } }));

interface Noted {
  readonly topic: string;
  readonly log: string | null;
  readonly question: Question;
  /** The status that the docs promise. It keeps a wrong request from proving nothing. */
  readonly status: number;
}

export class Fill extends User {
  readonly #notes: Noted[] = [];

  /** Only the records, for a release whose handlers and backups don't carry over. */
  async records(filling: Filling): Promise<void> {
    const name = (log: string): string => `${filling.prefix}/${log}`;
    await this.#kinds(name, filling);
    await this.#keys(name("keys"));
    await this.#producers(name("producers"));
    await this.#producersWithoutRecords(name);
    await this.#settings(name);
    await this.#archive(name);
    await this.#forks(name);
  }

  async everything(filling: Filling): Promise<void> {
    const name = (log: string): string => `${filling.prefix}/${log}`;
    await this.records(filling);
    await this.#deletions(name);
    await this.#snapshots(name);
    await this.#consumers(name("consumed"));
    await this.#limits(name("tenant/"));
    await this.#streams(name);
    await this.#calls(name("accounts/calls"), filling);
    await this.#timers(name, filling);
    await this.#backlogs(name);
    await this.#replay(name("events"), `replay-${filling.prefix}`);
    await this.#letters(name, filling);
  }

  /** Asks the release all that the fills have noted. */
  async evidence(): Promise<Exchange[]> {
    const exchanges: Exchange[] = [];
    for (const { status, ...noted } of this.#notes) {
      const answer = await this.ask(noted.question);
      assert.equal(answer.status, status, JSON.stringify([noted.question, answer.body]));
      exchanges.push({ ...noted, answer: essenceOf(answer) });
    }
    return exchanges;
  }

  #note(topic: string, log: string | null, question: Question, status = 200): void {
    this.#notes.push({ topic, log, question, status });
  }

  #noteLog(log: string, topic = "records"): void {
    this.#note("settings", log, get(logPath(log)));
    this.#note(topic, log, get(`${logPath(log)}/records?max_bytes=4194304`));
  }

  /** Sends a write, and notes its repetition. */
  async #once(topic: string, log: string, question: Question, status = 200): Promise<void> {
    await this.send(question);
    this.#note(topic, log, question, status);
  }

  async #kinds(name: Namer, { prefix, largeBytes }: Filling): Promise<void> {
    const kinds = [
      { data: markerOf(prefix) },
      { data: "", headers: { empty: "" } },
      { data: "zwölf 🪵\n", headers: { source: "shop", ü: "ß" } },
      { json: { deep: [1, null, { text: "a" }], fraction: -0.5 } },
      { json: null },
      { base64: "AP+AAQ==", headers: { kind: "bytes" } },
    ];
    await this.send(append(name("kinds"), kinds));
    await this.send(append(name("kinds"), [{ json: "a second batch" }]));
    this.#noteLog(name("kinds"));
    const large = createHash("shake256", { outputLength: 64 }).update(prefix).digest();
    await this.send(append(name("large"), [{ base64: Buffer.alloc(largeBytes, large).toString("base64") }]));
    await this.send(append(name("large"), numbered(Math.min(1_000, largeBytes / 1_000))));
    this.#note("settings", name("large"), get(logPath(name("large"))));
    for (const range of ["until=1", "from=1"])
      this.#note("records", name("large"), get(`${logPath(name("large"))}/records?${range}`));
  }

  async #keys(log: string): Promise<void> {
    const batches = {
      text: [{ data: "a" }],
      json: [{ json: { a: 1 } }, { json: [2] }],
      bytes: [{ base64: "AAE=" }],
      headers: [{ data: "b", headers: { z: "1", a: "2" } }],
    };
    for (const [key, records] of Object.entries(batches)) {
      const headers = { "Idempotency-Key": key };
      await this.#once("keys", log, append(log, records, headers));
      // It has as many records, so only their content tells it apart.
      const other = records.map(() => ({ data: "other" }));
      this.#note("keys", log, append(log, other, headers), 422);
    }
    this.#noteLog(log);
  }

  async #producers(log: string): Promise<void> {
    const batch = (data: string, epoch: number, seq: number) =>
      append(log, [{ data }], producer("p", epoch, seq));
    await this.send(batch("a", 0, 0));
    await this.send(batch("b", 1, 0));
    await this.#once("producers", log, batch("c", 1, 1));
    const withNonce = { ...producer("q", 0, 0), "Producer-Nonce": "7" };
    await this.#once("producers", log, append(log, numbered(3), withNonce));
    this.#note("producers", log, batch("other", 1, 1), 422);
    this.#note("producers", log, batch("a stale epoch", 0, 1), 403);
    this.#note("producers", log, batch("a gap", 1, 900), 409);
    this.#noteLog(log);
  }

  /** No conversion can hash the records of these again. */
  async #producersWithoutRecords(name: Namer): Promise<void> {
    const [trimmed, closed] = [name("trimmed-key"), name("closed-by")];
    const key = { "Idempotency-Key": "trimmed" };
    await this.#once("keys", trimmed, append(trimmed, numbered(2), key));
    await this.send(append(trimmed, numbered(1)));
    await this.post(`${logPath(trimmed)}/trim`, { before: 2 });
    this.#note("keys", trimmed, append(trimmed, [{ json: 1 }, { json: 2 }], key), 422);
    await this.put(logPath(closed));
    const close = { method: "POST", path: `${logPath(closed)}/close`, headers: producer("p", 0, 0) };
    await this.#once("closes", closed, close);
  }

  async #settings(name: Namer): Promise<void> {
    const settings = {
      retained: { retention: { age_ms: 3e12, bytes: 1e9, records: 1_000 }, content_type: "application/json" },
      public: { public: true, expires_at: 7e12 },
      trimmed: {},
      closed: {},
      fenced: {},
    };
    for (const [log, body] of Object.entries(settings)) {
      await this.put(logPath(name(log)), body);
      for (const count of [2, 3]) await this.send(append(name(log), numbered(count)));
      this.#noteLog(name(log));
    }
    await this.put(logPath(name("empty")));
    this.#noteLog(name("empty"));
    await this.put(logPath(name("unused")), { ttl_s: 3e9 });
    this.#note("time to live", name("unused"), get(logPath(name("unused"))));
    const [trimmed, closed, fenced] = [name("trimmed"), name("closed"), name("fenced")];
    await this.post(`${logPath(trimmed)}/trim`, { before: 3 });
    this.#note("trims", trimmed, get(`${logPath(trimmed)}/records?from=2`), 410);
    await this.#once("closes", closed, append(closed, numbered(1), producer("last", 0, 0), "?close=true"));
    this.#note("closes", closed, append(closed, numbered(1)), 409);
    await this.post(`${logPath(fenced)}/fence`, { token: "second" });
    this.#note("fences", fenced, append(fenced, numbered(1), {}, "?fencing_token=first"), 412);
    this.#note("types", name("retained"), append(name("retained"), [{ data: "no JSON" }]), 409);
  }

  async #archive(name: Namer): Promise<void> {
    const log = name("archived");
    await this.put(logPath(log), { archive: { after_bytes: 1 } });
    const batch = (n: number) =>
      append(log, [{ data: `${n}`.repeat(600), headers: { n: `${n}` } }, { json: n }]);
    await this.#once("keys", log, { ...batch(0), headers: { "Idempotency-Key": "archived" } });
    for (let n = 1; n < 6; n += 1) await this.send(batch(n));
    await eventually(async () => assert.ok((await this.send(get(logPath(log)))).archived >= 8));
    this.#noteLog(log, "archives");
  }

  async #forks(name: Namer): Promise<void> {
    const forks = {
      fork: ["kinds", 4],
      "fork-of-fork": ["fork", 5],
      "fork-of-archive": ["archived", 3],
    } as const;
    for (const [log, [source, until]] of Object.entries(forks)) {
      await this.put(logPath(name(log)), { fork: { source: name(source), until } });
      await this.send(append(name(log), [{ json: log }, { json: "its second record" }]));
      this.#noteLog(name(log), "forks");
    }
  }

  async #deletions(name: Namer): Promise<void> {
    const [deleted, again, orphan] = [name("deleted"), name("again"), name("orphan")];
    const logs = [deleted, name("deleted-too"), again, name("source")];
    for (const log of logs) await this.send(append(log, numbered(3)));
    await this.put(logPath(orphan), { fork: { source: name("source") } });
    for (const log of logs) await this.delete(logPath(log));
    await this.put(logPath(again));
    await this.send(append(again, numbered(1)));
    this.#note("deletions", deleted, get(logPath(deleted)), 404);
    this.#note("deletions", deleted, append(deleted, numbered(1)), 404);
    this.#noteLog(again, "deletions");
    this.#noteLog(orphan, "forks");
  }

  async #snapshots(name: Namer): Promise<void> {
    const log = name("snapshot");
    await this.send(append(log, numbered(4)));
    await this.put(`${logPath(log)}/snapshot?before=3&trim=true`, { count: 3 });
    this.#note("snapshots", log, get(`${logPath(log)}/snapshot`));
    this.#noteLog(log);
  }

  async #consumers(log: string): Promise<void> {
    await this.send(append(log, numbered(5)));
    const path = `${logPath(log)}/consumers`;
    await this.put(`${path}/moved`, { position: 3 });
    await this.put(`${path}/at-the-start`, { position: 0 });
    await this.put(`${path}/leased`, { position: 1, lease: { holder: "worker-1", ttl_ms: 86_400_000 } });
    await this.put(`${path}/removed`, { position: 2 });
    await this.delete(`${path}/removed`);
    this.#note("consumers", log, get(path));
  }

  async #limits(prefix: string): Promise<void> {
    const path = `/v1/cluster/tenants/${encodeURIComponent(prefix)}`;
    await this.put(`${path}/limits`, { appends_per_second: 500, bytes: 1e9, logs: 70 });
    await this.send(append(`${prefix}a`, numbered(2)));
    this.#note("limits", null, get(path));
  }

  async #streams(name: Namer): Promise<void> {
    const [log, fork] = [name("stream"), name("stream-fork")];
    const path = `/v1/stream/${log}`;
    const post = (body: unknown, headers: Record<string, string>) => ({
      method: "POST",
      path,
      body,
      headers,
    });
    await this.put(path, [{ id: 1 }], { "Stream-TTL": "3000000000" });
    const { headers } = await this.ask(post([{ id: 2 }, { id: 3 }], { "Stream-Seq": "b" }));
    await this.#once("streams", log, post([{ id: 4 }], producer("p", 0, 0)), 204);
    await this.put(`/v1/stream/${fork}`, [], { "Stream-Forked-From": path, "Stream-Closed": "true" });
    this.#note("streams", log, post([{ id: 0 }], { "Stream-Seq": "a" }), 409);
    this.#note("streams", log, { method: "HEAD", path });
    for (const offset of ["-1", headers["stream-next-offset"]])
      this.#note("streams", log, get(`${path}?offset=${offset}`));
    this.#note("streams", fork, get(`/v1/stream/${fork}?offset=-1`));
  }

  async #calls(log: string, { hasNamedTimers }: Filling): Promise<void> {
    await this.order(log, { add: 1 });
    await this.#once("calls", log, call(log, { add: 2 }, "first"));
    await this.#once("calls", log, call(log, { add: 4 }, "order:17/b"));
    if (hasNamedTimers)
      for (const caller of ["anna", "auth0|1"])
        await this.#once(
          "calls",
          log,
          call(log, { add: 8 }, "first", `?caller=${encodeURIComponent(caller)}`),
        );
    const failing = call(log, { add: FAILED, fails: true }, "failing");
    await this.ask(failing);
    this.#note("calls", log, failing, 422);
    this.#note("calls", log, call(log, { add: 3 }, "first"), 422);
    this.#note("states", log, getState(log));
    this.#noteLog(log);
  }

  async #timers(name: Namer, { hasNamedTimers }: Filling): Promise<void> {
    const [log, named] = [name("accounts/timers"), name("accounts/named")];
    await this.order(
      log,
      { emit: "own", to: log, delay: "300d" },
      { emit: "far", to: name("far"), delay: "301d" },
    );
    this.#note("timers", log, list("timers", log));
    if (!hasNamedTimers) return;
    await this.order(
      named,
      { set: "once", schedule: { delay: "100d" } },
      { set: "once", schedule: { delay: "300d" } },
      { set: "every", schedule: { every: "301d" } },
      { set: "cron", schedule: { cron: "0 0 29 2 *" } },
      { set: "cancelled later", schedule: { delay: "302d" } },
      { set: "cancelled", schedule: { delay: "303d" } },
      { cancel: "cancelled" },
    );
    this.#note("timers", named, list("timers", named));
    this.#note("states", named, getState(named));
  }

  async #backlogs(name: Namer): Promise<void> {
    const [backlog, careful, orders] = [name("backlog"), name("careful"), name("orders")];
    await this.post("/v1/handlers/paused/pause");
    await this.send(append(backlog, [{ json: { add: 1 } }, { json: { add: 2 } }]));
    assert.equal((await this.ask(call(backlog, { add: 4 }, "waiting", "?wait=0", "paused"))).status, 504);
    this.#note("states", backlog, getState(backlog, "paused"));
    const records = [{ add: 1 }, { add: FAILED, fails: true }, { add: 2 }].map((json) => ({ json }));
    for (const log of [careful, orders]) await this.send(append(log, records));
    await eventually(async () => {
      const { logs } = await this.send(get("/v1/handlers/careful"));
      assert.equal(logs.find(({ name }: { name: string }) => name === careful)?.status, "stopped");
      assert.equal((await this.values(name("invoices"))).length, 2);
    });
    this.#note("states", careful, getState(careful, "careful"));
    this.#note("letters", orders, list("dead-letters", orders, "billing"));
    this.#noteLog(name("invoices"), "outputs");
  }

  async #replay(log: string, handler: string): Promise<void> {
    await this.send(append(log, numbered(3)));
    await eventually(async () => assert.equal((await this.values(`${log}-seen`)).length, 3));
    await this.post(`/v1/handlers/${handler}/pause`);
    await this.post(`/v1/handlers/${handler}/replay`, { log, seq: 1 });
  }

  async #letters(name: Namer, { prefix }: Filling): Promise<void> {
    const accounts = accountsOf(prefix);
    const [refused, restored] = [name("accounts/refused"), name("accounts/restored")];
    await this.order(accounts.source, { add: 1 });
    await this.order(restored, { add: FAILED, fails: true }, { add: 2 });
    await this.order(refused, { emit: "refused", to: name("deleted") });
    await eventually(async () => assert.equal((await this.letters(refused)).length, 1));
    const origins = { source: accounts.source, backup: await this.backUp() };
    await this.delete(logPath(restored));
    await this.run("restore", origins.backup, "--log", restored, "--yes");
    for (const history of histories) {
      await beginLog(this, accounts.of(history), history.first, origins);
      await this.order(accounts.of(history), { add: FAILED, fails: true }, { add: 2 });
    }
    await replaceLogs(this, prefix, "before");
    for (const log of [refused, restored, ...histories.map(accounts.of)]) {
      assert.equal((await this.letters(log)).length, 1, log);
      this.#note("letters", log, list("dead-letters", log));
      this.#note("states", log, getState(log));
    }
    this.#noteLog(restored);
  }
}

type Namer = (log: string) => string;

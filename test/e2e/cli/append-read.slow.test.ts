import { execFile } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { createServer, request } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { promisify } from "node:util";
import { beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { Timberline } from "../../../src/client/timberline.ts";
import { crashLeader } from "../../../src/tools/local/requests.ts";
import { entry, Program } from "../../support/cli/program.ts";
import { useCluster } from "../../support/cluster/local-cluster.ts";

const cluster = useCluster();
let program: Program;
beforeAll(() => {
  program = new Program(cluster.directory, { TIMBERLINE_URL: cluster.url, npm_lifecycle_event: "npx" });
});

function file(name: string, content: string | Uint8Array): string {
  const path = join(cluster.directory, name);
  writeFileSync(path, content);
  return path;
}

const numbers = (count: number): string => Array.from({ length: count }, (_, i) => `${i}\n`).join("");

const described = (log: string) => new Timberline({ url: cluster.url }).log(log).describe();

/**
 * An address of the cluster at which only a producer's first batch gets an answer. So a longer append can't
 * end.
 */
async function onlyFirstBatch(): Promise<string> {
  const proxy = createServer((asked, response) => {
    const { method, url, headers } = asked;
    const passed = request(`${cluster.url}${url}`, { method, headers }, (answer) => {
      if (Number(headers["producer-seq"]) > 0) answer.resume();
      else answer.pipe(response.writeHead(answer.statusCode ?? 502, answer.headers));
    });
    asked.pipe(passed).on("error", () => response.destroy());
  }).listen(0, "127.0.0.1");
  onTestFinished(() => void proxy.close());
  await once(proxy, "listening");
  return `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
}

describe("append and read", () => {
  test("give back the bytes of any files, one after the other", async () => {
    const contents = ["čtvrtek\r\n\n\nlast", randomBytes(200_000), "", "no end"];
    const files = contents.map((content, at) => file(`bytes-${at}`, content));
    const { code, stdout, stderr } = await program.run("append", "bytes", ...files);
    expect([code, stderr]).toEqual([0, expect.stringContaining("Created the log bytes.")]);
    expect(stdout).toMatch(/^Appended \d+ records at 0 to \d+, in /);
    const copy = join(cluster.directory, "copy");
    expect((await program.run("read", "bytes", "-o", copy)).code).toBe(0);
    const whole = Buffer.concat(contents.map((content) => Buffer.from(content)));
    expect(readFileSync(copy).equals(whole)).toBe(true);
  });

  test("keep the text of JSON values, and say which line is none", async () => {
    const values = '{"id": 12345678901234567890}\n\n[1.0]\n"\\u0041"\n';
    const appended = await program.pipe(values, "append", "json", "--format", "json", "--json");
    expect(JSON.parse(appended.stdout)).toEqual({
      records: 3,
      duplicates: 0,
      start: 0,
      end: 3,
      closed: false,
    });
    const read = await program.run("read", "json");
    expect(read.stdout).toBe(values.replace("\n\n", "\n"));
    expect(await described("json")).toMatchObject({ contentType: "application/json" });
    const wrong = await program.run("append", "json", "--format", "json", file("wrong", '{"id":1}\nid\n'));
    expect(wrong).toMatchObject({ code: 1, stdout: "" });
    expect(wrong.stderr).toMatch(/wrong: Line 2 is not JSON: .* With --format lines/);
    const half = await program.pipe('1\n"\\ud800"\n', "append", "json", "--format", "json");
    expect(half).toMatchObject({ code: 1, stderr: expect.stringContaining("Line 2 has malformed") });
    const latin = await program.pipe(Buffer.from('"\xe9"\n', "latin1"), "append", "json", "--format", "json");
    expect(latin).toMatchObject({ code: 1, stderr: expect.stringContaining("Line 1 is not UTF-8") });
    expect((await program.run("read", "json")).stdout).toBe(`${read.stdout}1\n`);
  });

  test("copy records with their headers from one log to another", async () => {
    const records =
      '{"headers":{"a":"b"},"json":{"n": 1}}\n{"base64":"AAE="}\n{"data":"text","headers":{}}\n';
    expect((await program.pipe(records, "append", "from", "--format", "records")).code).toBe(0);
    const read = await program.run("read", "from", "--json");
    expect((await program.pipe(read.stdout, "append", "to", "--format", "records")).code).toBe(0);
    const withoutTime = (text: string) => text.replaceAll(/"timestamp":\d+/g, "");
    expect(withoutTime((await program.run("read", "to", "--json")).stdout)).toBe(withoutTime(read.stdout));
    expect(read.stdout).toContain('"headers":{"a":"b"},"json":{"n": 1}}\n');
    const twice = '{"data":"a"}\n{"data":"b","headers":{"A":"1","A":"2"}}\n';
    expect(await program.pipe(twice, "append", "to", "--format", "records")).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('Line 2 has "A" twice'),
    });
    expect((await program.run("read", "to", "--from", "3")).stdout).toBe("a\n");
    await program.run("append", "large", "--format", "file", file("large", randomBytes(1_000_000)));
    const large = await program.run("read", "large", "--json");
    expect((await program.pipe(large.stdout, "append", "to", "--format", "records")).code).toBe(0);
  });

  test("store the lines of an open pipe up to one that the log refuses, and then end", async () => {
    await new Timberline({ url: cluster.url }).log("typed").create({ contentType: "application/json" });
    const run = program.start("append", "typed", "--format", "records");
    run.child.stdin.write('{"json":1}\n{"json":2}\n{"data":"text"}\n{"json":3}\n{"base64":"?"}\n');
    expect(await run.ended).toMatchObject({ code: 1, stderr: expect.stringContaining("Everything before") });
    expect((await program.run("read", "typed")).stdout).toBe("1\n2\n");
  });

  test("take a part of a log", async () => {
    await program.pipe(numbers(2_500), "append", "part");
    const read = async (...range: string[]) => (await program.run("read", "part", ...range)).stdout;
    expect(await read("--from", "2", "--until", "4")).toBe("2\n3\n");
    expect(await read("--from", "-1")).toBe("2499\n");
    expect(await read("--limit", "1")).toBe("0\n");
    expect(await read("--from", "2499", "--until", "9999")).toBe("2499\n");
    const kept = file("kept", "as it was");
    expect((await program.run("read", "missing", "-o", kept)).code).toBe(1);
    expect(readFileSync(kept, "utf8")).toBe("as it was");
    expect(await read("--from", "time:2100-01-01T00:00Z")).toBe("");
  });

  test("an append goes on where it was interrupted, and each line is stored once", async () => {
    const path = file("long", numbers(20_000));
    const variables = { TIMBERLINE_URL: await onlyFirstBatch(), npm_lifecycle_event: "npx" };
    const first = new Program(cluster.directory, variables).start("append", "once", "--", path);
    await first.until("stderr", /resume with:\n/);
    first.child.kill("SIGINT");
    const { code, stderr } = await first.ended;
    expect(code).toBe(130);
    const goOn = /No batch was partly stored\. To resume:\n {2}npx timberline append once --id (\S+) -- \S+/;
    const [, id = ""] = goOn.exec(stderr) ?? [];
    const [again] = await Promise.all([
      program.run("append", "once", path, "--id", id),
      crashLeader(cluster.url),
    ]);
    expect(again).toMatchObject({ code: 0, stdout: expect.stringMatching(/of them already stored/) });
    expect((await program.run("read", "once")).stdout).toBe(numbers(20_000));
  });

  test("an append goes on also if its first batches were trimmed meanwhile", async () => {
    const [all, begin] = [numbers(3_000), numbers(2_000)];
    await program.run("append", "trimmed", file("begin", begin), "--id", "p");
    await new Timberline({ url: cluster.url }).log("trimmed").trim(2_000);
    // Until its rows are removed, the position of a batch is known.
    const headers = { "Producer-Id": "p", "Producer-Epoch": "0", "Producer-Seq": "0" };
    const retry = () =>
      fetch(`${cluster.url}/v1/logs/trimmed/records`, { method: "POST", headers, body: "0" });
    await expect.poll(async () => (await retry()).status).toBe(410);
    const shorter = await program.run("append", "trimmed", file("shorter", "other\n"), "--id", "p");
    expect(shorter).toMatchObject({ code: 1, stderr: expect.stringContaining("from a longer input") });
    const again = await program.run("append", "trimmed", file("all", all), "--id", "p");
    expect(again.stdout).toMatch(/^Appended 3000 records, 2000 of them already stored/);
    expect((await program.run("read", "trimmed")).stdout).toBe(all.slice(begin.length));
  });

  test("an id that has appended another input is refused, and nothing is left out in silence", async () => {
    await program.run("append", "twice", file("first", "1\n2\n"), "--id", "p");
    for (const content of ["1\n3\n", "1\n"]) {
      const other = await program.run("append", "twice", file("other", content), "--id", "p");
      expect(other).toMatchObject({ code: 1, stderr: expect.stringContaining("other records before") });
    }
    expect((await program.pipe("1\n2\n", "append", "twice", "--id", "p")).stdout).toContain("2 of them");
  });

  test("a file is whole after crashes of the leader and a restart of the cluster", async () => {
    const content = `${numbers(20_000)}the last line has no newline`;
    const path = file("whole", content);
    const again = ["append", "whole", path, "--id", "p"] as const;
    const { ended } = program.start(...again);
    const log = new Timberline({ url: cluster.url }).log("whole");
    for (const crashAt of [1_000, 5_000, 9_000, 13_000, 17_000]) {
      const tail = () =>
        log.describe().then(
          (found) => found.tail,
          () => 0,
        );
      await expect.poll(tail, { interval: 5 }).toBeGreaterThanOrEqual(crashAt);
      await crashLeader(cluster.url);
    }
    expect(await ended).toMatchObject({ code: 0 });
    await cluster.stop();
    await cluster.start();
    expect((await program.run("read", "whole")).stdout).toBe(content);
    const { stdout } = await program.run(...again, "--json");
    expect(JSON.parse(stdout)).toEqual({
      records: 20_001,
      duplicates: 20_001,
      start: 0,
      end: 20_001,
      closed: false,
    });
  });

  test("lines that others write are stored as they come, and no half one when it is interrupted", async () => {
    const run = program.start("append", "live", "--close");
    run.child.stdin.write("one\ntwo\nhal");
    await run.until("stderr", /Created the log live/);
    const read = async () => (await program.run("read", "live")).stdout;
    await expect.poll(read).toBe("one\ntwo\n");
    run.child.kill("SIGINT");
    expect(await run.ended).toMatchObject({
      code: 130,
      stderr: expect.stringContaining("Interrupted. Appended 2 records at 0 to 1."),
    });
    expect(await read()).toBe("one\ntwo\n");
    expect(await described("live")).toMatchObject({ closed: false });
  });

  test("--close closes the log with the last batch, and the same run again changes nothing", async () => {
    const again = ["append", "closed", file("closed", numbers(2_000)), "--id", "run-1", "--close", "--json"];
    const total = { records: 2_000, start: 0, end: 2_000, closed: true };
    expect(JSON.parse((await program.run(...again)).stdout)).toEqual({ ...total, duplicates: 0 });
    expect(JSON.parse((await program.run(...again)).stdout)).toEqual({ ...total, duplicates: 2_000 });
    expect(await program.pipe("late\n", "append", "closed")).toMatchObject({ code: 3 });
  });

  test("--close closes the log when a live input ends", async () => {
    const { stdout } = await program.pipe("one\n", "append", "ended", "--close");
    expect(stdout).toMatch(/^Appended 1 record at 0, .* The log is closed\.\n$/);
    expect(await described("ended")).toMatchObject({ tail: 1, closed: true });
  });

  test("--close with a condition closes the log only if the condition holds", async () => {
    const close = (input: string, seq: string) =>
      program.pipe(input, "append", "guarded", "--close", "--expected-seq", seq);
    await program.run("logs", "create", "guarded");
    expect(await close("one\n", "1")).toMatchObject({ code: 3 });
    expect(await close("", "1")).toMatchObject({ code: 1, stderr: expect.stringContaining("stays open") });
    expect(await described("guarded")).toMatchObject({ tail: 0, closed: false });
    expect(await close("one\n", "0")).toMatchObject({ code: 0 });
    expect(await described("guarded")).toMatchObject({ tail: 1, closed: true });
  });

  test("an interruption does not hide that the last batch failed", async () => {
    let asked = 0;
    const server = createServer(async (_, response) => {
      asked += 1;
      if (asked === 1) response.end('{"start":0,"end":1}');
      else {
        run.child.kill("SIGINT");
        response.writeHead(403).end('{"type":"/problems/forbidden","detail":"No more."}');
      }
    }).listen(0, "127.0.0.1");
    await once(server, "listening");
    const { port } = server.address() as AddressInfo;
    const run = program.start("append", "a", "--url", `http://127.0.0.1:${port}`);
    run.child.stdin.write("1\n");
    await expect.poll(() => asked).toBe(1);
    run.child.stdin.write("2\n");
    expect(await run.ended).toMatchObject({
      code: 1,
      stderr: expect.stringMatching(/^Appended 1 record at 0\. The rest failed:\nNo more\./),
    });
    server.close();
  });

  test("a file that is too long for a record says how long it may be", async () => {
    const max = 1_048_576;
    const [longest, longer] = [max, max + 1].map((length) => file(`of-${length}`, "a".repeat(length)));
    const append = (path = "") => program.run("append", "whole-files", "--format", "file", path);
    expect(await append(longest)).toMatchObject({
      stdout: expect.stringContaining("1 record at 0"),
      stderr: expect.stringContaining("adds a newline"),
    });
    expect((await append(longer)).stderr).toContain(`more than ${max} bytes`);
  });

  test("a condition that does not hold ends with 3", async () => {
    await program.pipe("1\n", "append", "conditions");
    const refused = await program.pipe("2\n", "append", "conditions", "--expected-seq", "0");
    expect(refused).toMatchObject({ code: 3, stdout: "", stderr: expect.stringContaining("is 1, not 0") });
    expect((await program.pipe("2\n", "append", "conditions", "--expected-seq", "1")).code).toBe(0);
  });

  test("a reader that has seen enough ends the program quietly", async () => {
    await program.pipe(numbers(50_000), "append", "much");
    const run = program.start("read", "much");
    await once(run.child.stdout, "data");
    run.child.stdout.destroy();
    expect(await run.ended).toMatchObject({ code: 0, stderr: "" });
  });

  test("tail shows the last records, and follows until the log is closed", async () => {
    await program.pipe(numbers(20), "append", "tail");
    expect((await program.run("tail", "tail", "-n", "2")).stdout).toBe("18\n19\n");
    const run = program.start("tail", "tail", "-f", "--from", "19");
    await run.until("stdout", /^19\n/);
    await program.pipe("new\n", "append", "tail");
    await run.until("stdout", /^19\nnew\n/);
    await program.run("logs", "close", "tail", "--yes");
    expect(await run.ended).toMatchObject({ code: 0, stderr: expect.stringContaining("closed") });
  });

  test("tail --prefix shows the last records of each log, and follows new logs", async () => {
    await program.pipe(numbers(30), "append", "many/a");
    await program.pipe('{"n":1.0}\n', "append", "many/b", "--format", "json");
    const shown = await program.run("tail", "--prefix", "many/", "-n", "2");
    expect(shown.stdout).toBe('many/a  28\nmany/a  29\nmany/b  {"n":1.0}\n');
    const run = program.start("tail", "--prefix", "many/", "-f", "-n", "1", "--json");
    await run.until("stdout", /{"log":"many\/b","seq":0,.+"json":{"n":1.0}}\n/);
    await program.pipe(numbers(25), "append", "many/c");
    await run.until("stdout", /"many\/c","seq":0,.+"many\/c","seq":24,/s);
    await program.run("logs", "rm", "many/c", "--yes");
    await run.until("stderr", /many\/c: deleted/);
    await run.kill();
    for (const wrong of [[], ["a", "--prefix", "a"], ["--prefix", "a", "--from", "3"]])
      expect((await program.run("tail", ...wrong)).code).toBe(2);
  });

  test("tail --allow-missing waits for its log", async () => {
    const run = program.start("tail", "late", "-f", "--allow-missing");
    expect(await program.run("tail", "late", "--allow-missing")).toMatchObject({ code: 0, stdout: "" });
    await program.pipe("first\n", "append", "late");
    await program.run("logs", "close", "late", "--yes");
    expect(await run.ended).toMatchObject({ code: 0, stdout: "first\n" });
  });

  test("tail -f ends when its reader has seen enough, though no more records come", async () => {
    await program.pipe("1\n", "append", "quiet");
    const pipeline = `"$0" "${entry}" tail quiet -f --url ${cluster.url} | head -n 1`;
    expect(await promisify(execFile)("sh", ["-c", pipeline, process.execPath])).toMatchObject({
      stdout: "1\n",
    });
  });
});

test("an address that does not answer is abandoned at once; one that did is tried again", async () => {
  let requests = 0;
  const server = createServer((request, response) => {
    requests += 1;
    if (requests > 1) request.socket.destroy();
    else response.writeHead(409).end('{"type":"/problems/overtaken","detail":"Something newer happened."}');
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  const there = new Program(cluster.directory, { TIMBERLINE_URL: `http://127.0.0.1:${port}` });
  const run = there.start("append", "a");
  run.child.stdin.end("1\n");
  await run.until("stderr", /does not answer \(.*\)\. Trying again\./);
  run.child.kill("SIGKILL");
  await run.ended;
  server.close();
  server.closeAllConnections();
  await once(server, "close");
  const wrong = await there.pipe("1\n", "append", "a");
  expect(wrong).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(/does not answer \(.*Check the address/),
  });
});

test("a snapshot is saved from a file as it is, and `read` gives it before the later records", async () => {
  const log = new Timberline({ url: cluster.url }).log("summed");
  await log.create();
  await log.append([{ data: "old" }, { data: "new" }]);
  const state = file("state.json", '{"sum":12345678901234567890}\n');
  const saved = await program.run("snapshot", "save", "summed", "1", state, "--trim", "--yes");
  expect([saved.stdout, (await log.describe()).earliest]).toEqual([
    "Saved the state of summed before 1.\n",
    1,
  ]);
  expect(await program.run("snapshot", "save", "summed", "1", file("other.json", "0"))).toMatchObject({
    code: 1,
    stderr: expect.stringContaining("already has a snapshot"),
  });
  const { stdout } = await program.run("read", "summed", "--from", "snapshot", "--format", "full");
  expect(stdout).toMatch(/^snapshot before 1 \S+ {2}\{"sum":12345678901234567890\}\n1 \S+ {2}new\n$/);
  await program.run("snapshot", "rm", "summed", "--yes");
  expect(await log.snapshot()).toBeNull();
});

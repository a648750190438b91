import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { text } from "node:stream/consumers";
import { expect, onTestFinished, test, vi } from "vitest";
import { Program } from "../../support/cli/program.ts";
import { fourShards, report, stop } from "../../support/worker/api/cluster/four-shards.ts";
import { refuseChanges } from "../../support/worker/api/cluster/refused-changes.ts";
import type { Harness } from "../../support/worker/api/harness.ts";

/** The command line, with this Worker behind its address. */
async function programFor(api: Harness): Promise<Program> {
  const server = createServer(async (request, response) => {
    const init = { body: (await text(request)) || null, headers: { "Content-Type": "application/json" } };
    const answer = await api.request(request.method ?? "", request.url ?? "", init);
    response.writeHead(answer.status, Object.fromEntries(answer.headers)).end(await answer.text());
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  const { port } = server.address() as AddressInfo;
  return new Program(tmpdir(), { TIMBERLINE_URL: `http://127.0.0.1:${port}`, NO_COLOR: "1" });
}

test("the command line names the shard with trouble", async () => {
  const api = await fourShards();
  const program = await programFor(api);
  stop(api, "main~8", 1, 3);
  const { stdout } = await program.run("status");
  expect(stdout).toMatch(/^main {2}4 shards {2}Shard 8: Only 1 of 3 nodes answers/);
  expect(stdout).toMatch(/^8 +none +1 +can't append +1 \(wnam\), 3 \(weur\)/m);
  expect((await program.run("doctor")).stdout).toMatch(/error +health +Shard 8: Only 1 of 3/);
  const shards = (await program.run("shards", "--json")).stdout.trimEnd().split("\n");
  expect(shards.map((line) => JSON.parse(line))).toMatchObject([1, 1, null, 1].map((leader) => ({ leader })));
});

test("`members move` replaces a region in all shards, and a second run does what the first could not", async () => {
  const api = await fourShards();
  const program = await programFor(api);
  for (const shard of ["main", "main~4", "main~8", "main~c"]) api.nodes.down.add(`${shard}/3`);
  refuseChanges(api, "change-in-progress");
  const first = await program.run("members", "move", "weur", "eeur");
  expect(first).toMatchObject({ code: 1, stderr: expect.stringContaining("Run the same command again") });
  expect(first.stdout.match(/^Shard \w: The voters are 1, 2, 4 now/gm)).toHaveLength(3);
  const second = await program.run("members", "move", "weur", "eeur");
  expect(second).toMatchObject({ code: 0, stdout: expect.stringMatching(/^Shard \w: [^\n]*\n$/) });
  const members = ["wnam", "enam", "eeur"].map((region) => ({ region }));
  expect((await api.send("GET", "/v1/cluster")).json.shards).toMatchObject(Array(4).fill({ members }));
});

test("`members move` does not report success while a shard is being split off", async () => {
  const api = await fourShards();
  const split = { at: 0xa000, regions: ["wnam", "enam", "weur"], since: 0, waitsFor: [3] };
  report(api, "main~8", { split: { ...split, step: "copying" } });
  const { code, stderr } = await (await programFor(api)).run("members", "move", "weur", "eeur");
  expect(stderr).toContain("Shard a comes from a split, and may have nodes in weur");
  expect(code).toBe(1);
});

test("`members set` keeps the nodes that fit, and takes a region twice", async () => {
  const api = await fourShards();
  const program = await programFor(api);
  expect((await program.run("members", "set", "weur,eeur")).stderr).toContain("an odd number");
  // With spaces, the first region alone must not count: that would leave one node.
  expect((await program.run("members", "set", "weur", "eeur", "weur")).code).toBe(2);
  expect((await program.run("members", "set", "weur,eeur,weur")).code).toBe(0);
  const members = ["weur", "eeur", "weur"].map((region, at) => ({ id: 3 + at, region }));
  expect((await api.send("GET", "/v1/cluster")).json.shards).toMatchObject(Array(4).fill({ members }));
});

test("`shards cancel` cancels a split only while it copies", async () => {
  const api = await fourShards();
  const program = await programFor(api);
  const split = { at: 0xa000, regions: ["oc"], since: 0, waitsFor: [1] };
  report(api, "main~8", { split: { ...split, step: "bootstrapping" } });
  const askNode = api.nodes.ask.bind(api.nodes);
  const cancelled = { answer: { kind: "split", at: split.at }, members: null } as const;
  const ask = vi
    .spyOn(api.nodes, "ask")
    .mockImplementation(async (to, request, asked) =>
      request.kind === "split" ? cancelled : askNode(to, request, asked),
    );
  expect(await program.run("shards", "cancel")).toMatchObject({
    code: 1,
    stderr: expect.stringContaining("a split has to finish"),
  });
  expect(ask).not.toHaveBeenCalled();
  report(api, "main~8", { split: { ...split, step: "copying" } });
  expect(await program.run("shards", "cancel")).toMatchObject({
    code: 0,
    stdout: "The split is cancelled, and shard 8 keeps all its logs.\n",
  });
  expect(ask.mock.lastCall?.slice(0, 2)).toMatchObject([
    { shard: "main~8" },
    { kind: "split", cancel: split.at },
  ]);
});

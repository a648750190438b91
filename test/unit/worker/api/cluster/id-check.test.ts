// The check of `doctor` for earlier spellings, through the client and the Worker, on simulated nodes.

import fc from "fast-check";
import { expect, test } from "vitest";
import { Timberline } from "../../../../../src/client/timberline.ts";
import { idCheck } from "../../../../../src/tools/cli/commands/id-check.ts";
import { anyId, releasedEncodeId } from "../../../../support/id-spellings.ts";
import { Harness } from "../../../../support/worker/api/harness.ts";

const url = "http://timberline.localhost";

async function clusterWith(logs: readonly string[]): Promise<Timberline> {
  const api = new Harness();
  const client = new Timberline({
    url,
    fetch: (address, init) => api.request(init.method ?? "GET", address.slice(url.length), init),
  });
  for (const log of logs) await client.log(log).create();
  return client;
}

const check = (client: Timberline) => idCheck(client, () => {});

test("finds exactly the ids whose logs the usual `of` misses, and those that have two spellings", async () => {
  const ids = fc.uniqueArray(anyId, { maxLength: 6 });
  const property = fc.asyncProperty(ids, ids, async (old, recent) => {
    const { colon, default: usual } = releasedEncodeId;
    const parts = new Set([...old.map(colon), ...recent.map(usual)]);
    const result = await check(await clusterWith([...parts].map((part) => `users/${part}/notes`)));

    const differing = (all: string[]) => all.filter((id) => colon(id) !== usual(id)).sort();
    expect(result.level).toBe(differing(old).length > 0 ? "warning" : "well");
    if (result.level === "well") return;
    expect(result.ids?.colon.toSorted()).toEqual(differing(old));
    expect(result.ids?.default.toSorted()).toEqual(differing(recent));
    expect(result.ids?.both.toSorted()).toEqual(differing(old).filter((id) => recent.includes(id)));
  });
  await fc.assert(property, {
    numRuns: 20,
    examples: [
      [
        ["-abc", "a@b.c"],
        ["a@b.c", "c@d"],
      ],
    ],
  });
});

test("names the spelling, a log and the step", async () => {
  const { text } = await check(await clusterWith(["users/auth0~7C123/notes", "users/auth0~7C123/feed"]));
  expect(text).toContain('"tilde" has 1 id, as in users/auth0~7C123/feed');
  expect(text).toMatch(/withSpelling\("tilde"\)[\s\S]*CHANGELOG\.md, under 0\.2\.0, "Upgrading"/);
});

test("finds the limits of a user who has no log", async () => {
  const client = await clusterWith(["orders~eu", "urn:ada", "0:_first/a", "users/a@b.c"]);
  expect(await check(client)).toMatchObject({ level: "well" });
  await client.cluster().limit("users/0:-abc/", { logs: 0 });
  expect(await check(client)).toMatchObject({ level: "warning", ids: { colon: ["-abc"] } });
});

test("does not vouch for names that it could not list", async () => {
  const client = new Timberline({ url, fetch: async () => new Response(null, { status: 403 }) });
  expect(await check(client)).toMatchObject({ level: "warning", text: expect.stringMatching(/^Skipped/) });
});

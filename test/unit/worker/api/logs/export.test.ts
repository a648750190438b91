import { expect, test } from "vitest";
import { Connection } from "../../../../../src/client/connection.ts";
import { readLines } from "../../../../../src/client/read-pages.ts";
import { clusterWith, done } from "../../../../support/backup/files.ts";

const ROOT = "http://localhost";

test("the reader of `timberline export` gets a log of several pages", async () => {
  const api = clusterWith(1);
  for (const letter of "abcde") await done(api.appendRecords("a", { data: letter.repeat(600_000) }));
  const connection = new Connection({
    url: ROOT,
    fetch: (url, init) => api.request("GET", url.slice(ROOT.length), init),
  });
  const pages: string[] = [];
  for await (const { records } of readLines(connection, "logs/a/export", {}))
    pages.push(records.map((line) => JSON.parse(line).data[0]).join(""));
  expect(pages.length).toBeGreaterThan(2);
  expect(pages.join("")).toBe("abcde");
});

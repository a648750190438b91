import { expect, test, vi } from "vitest";
import type { LogDescription } from "../../../src/client/log-description.ts";
import type { LogsPageOptions } from "../../../src/client/timberline.ts";
import { fetchListing } from "../../../src/dashboard/logs/listing.ts";
import { logName } from "../../../src/protocol/http/parameters.ts";
import { encodeListCursor, listQuery } from "../../../src/worker/http/query-and-headers.ts";

/** Lists logs of two records and ten bytes each, with the cursors of the Worker. */
async function list(names: readonly string[], filter: LogsPageOptions = {}, effort = 1) {
  const logsPage = vi.fn(async ({ prefix = "", cursor, limit = 0 }: LogsPageOptions = {}) => {
    const after = listQuery("logs", logName).cursor.parse(cursor) ?? "";
    const rest = names.filter((name) => name.startsWith(prefix) && name > after).sort();
    const logs = rest
      .slice(0, limit)
      .map((name) => ({ name, earliest: 1, tail: 3, bytes: 10, timestamp: name.length }) as LogDescription);
    return {
      actions: [],
      logs,
      prefix,
      cursor: rest.length > limit ? encodeListCursor(rest[limit - 1] ?? "") : null,
    };
  });
  const { entries, total } = await fetchListing({ logsPage }, filter, effort);
  const rows = [...entries.values()].map(
    ({ name, logs, isPartial }) => `${name} ${logs}${isPartial ? "+" : ""}`,
  );
  return { rows, total, requests: logsPage.mock.calls.length };
}

const many = (prefix: string, length: number) => Array.from({ length }, (_, n) => `${prefix}${n}`);

test("logs are summed by the next part of their names, but not in a search", async () => {
  const names = ["a", "a/b/c", "a/b/d", "a/e", "f"];
  expect(await list(names)).toMatchObject({
    rows: ["a 1", "a/ 3", "f 1"],
    total: { logs: 5, records: 10, bytes: 50, timestamp: 5, isPartial: false },
    requests: 1,
  });
  expect((await list(names, { prefix: "a/" })).rows).toEqual(["a/b/ 2", "a/e 1"]);
  expect((await list(["a/b/c"], { contains: "c" })).rows).toEqual(["a/b/c 1"]);
});

test("a huge folder is counted in part, says so, and hides nothing after it", async () => {
  const names = [...many("users/", 3_000), "users/|~~", "users0", "visits/1"];
  expect(await list(names)).toMatchObject({
    rows: ["users/ 1000+", "users0 1", "visits/ 1"],
    total: { isPartial: true },
    requests: 3,
  });
  expect((await list(names, {}, 4)).total).toMatchObject({ logs: 3_003, isPartial: false });
});

test("a listing ends after ten requests, however many logs there are", async () => {
  expect(await list(many("a", 6_000))).toMatchObject({
    total: { logs: 5_000, isPartial: true },
    requests: 10,
  });
  expect((await list([...many("a", 4_990), ...many("b/", 20)])).rows.at(-1)).toBe("b/ 10+");
});

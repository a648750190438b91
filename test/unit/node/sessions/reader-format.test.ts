import { expect, test } from "vitest";
import { createCommand } from "../../../../src/log/state.ts";
import { messageFormat, readerFormats } from "../../../../src/protocol/sessions/messages.ts";
import type { PageResult } from "../../../../src/protocol/transport/requests.ts";
import { appendTo } from "../../../support/node/database/fixture.ts";
import { Leader } from "../../../support/node/leader.ts";
import { json, pageOf as pageWith, text } from "../../../support/worker/streams/pages.ts";

function pageOf(count: number): PageResult {
  const leader = new Leader();
  leader.flush();
  leader.ask({ kind: "command", command: createCommand("a") });
  leader.ask({ kind: "command", command: appendTo("a", { count }) });
  const range = {
    name: "a",
    from: { at: "earliest" },
    until: null,
    recordsMax: 10,
    bytesMax: 1_000,
  } as const;
  const page = leader.node.replica?.page(range);
  if (page?.kind !== "page") throw new Error("there is no page");
  return page;
}

test("a page is written once for all live readers of one number, and is not kept for each other number", () => {
  const page = pageOf(2);
  const first = messageFormat.records(0, page);
  const other = messageFormat.records(1, page);
  expect(JSON.parse(String(other.message))).toEqual({ ...JSON.parse(String(first.message)), reader: 1 });
  expect(messageFormat.records(0, page)).toBe(first);
  expect(messageFormat.records(1, page)).not.toBe(other);
});

test("events have no Unicode line break, and their values stay the same", async () => {
  const value = "\u2028\\\u2029\u0085 £ … ₨ Å";
  const page = pageWith([json({ [value]: value }), { ...text(value), headers: [["a", value]] }]);
  const events = await new Response(readerFormats.events.records(0, page).message).text();
  const lines = events.split(/[\n\u0085\u2028\u2029]/).filter((line) => line.startsWith("data: "));
  expect(lines.map((line) => JSON.parse(line.slice("data: ".length)))).toMatchObject([
    { json: { [value]: value } },
    { data: value, headers: { a: value } },
  ]);
});

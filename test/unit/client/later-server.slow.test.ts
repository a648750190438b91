/** What "What is stable" in `docs/explanation/guarantees.md` says that a client must ignore. */

import { expect, test } from "vitest";
import type { Problem } from "../../../src/client/errors.ts";
import { leavesOutcomeUnknown } from "../../../src/client/failure.ts";
import { Timberline } from "../../../src/client/timberline.ts";
import { problemTable } from "../../../src/protocol/http/problem-table.ts";
import { originalBytesOf } from "../../../src/tools/cli/files/records.ts";
import { FakeServer, problem } from "./fake-server.ts";

test("a live reader ignores a message of an unknown kind", async () => {
  const server = new FakeServer();
  const records = Array.fromAsync(new Timberline(server.options).log("a").tail());
  const socket = await server.socket(0);
  await socket.begin();
  socket.say({ reader: 1, kind: "hint" });
  socket.sayRecords(0, 2);
  socket.say({ reader: 1, kind: "closed" });
  expect([(await records).length, server.requests.length]).toEqual([2, 1]);
});

test("after an unknown server error, an append may be stored", async () => {
  const server = new FakeServer({ retryForMs: 0 });
  server.answers.push(problem("from-a-later-version", 503));
  await expect(new Timberline(server.options).log("a").append({ json: 1 })).rejects.toMatchObject({
    problem: { kind: "outcome-unknown" },
  });
});

test("the client knows each of today's problems", () => {
  const open = Object.entries(problemTable).filter(([kind, { status }]) =>
    leavesOutcomeUnknown({ kind, status } as Problem),
  );
  expect(open.map(([kind]) => kind)).toEqual(["internal", "outcome-unknown"]);
});

test.each(['"json":{"a":1.0}', '"data":"{\\"a\\":1.0}"'])(
  "the command line prints no new field beside %s",
  (value) => {
    const members = ['"seq":1', '"timestamp":2', '"headers":{}', value];
    for (const later of ['"key":"k"', '"origin":{"of":{},"json":2}'])
      for (let at = 0; at <= members.length; at += 1)
        expect(`${originalBytesOf([`{${members.toSpliced(at, 0, later)}}`])}`).toBe('{"a":1.0}\n');
  },
);

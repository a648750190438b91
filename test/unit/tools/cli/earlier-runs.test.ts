import { expect, test } from "vitest";
import type { Timberline } from "../../../../src/client/timberline.ts";
import { findRestore } from "../../../../src/tools/cli/backup/earlier-runs.ts";

test("an import that an early release has left unfinished goes on under its id", async () => {
  const from = "import 0123456789abcdef";
  const describe = async () => ({ name: "a", tail: 3, restored: { from, whole: false } });
  const client = { log: () => ({ describe }) } as unknown as Timberline;
  expect(await findRestore(client, from, new Set(["a"]), "a")).toMatchObject({ from, isFinished: false });
});

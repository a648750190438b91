import { expect, test } from "vitest";
import { decide } from "../../../src/core/log/decide.ts";
import { encodeLogEntry, markContinues } from "../../../src/core/log/entry-codec.ts";
import { createCommand } from "../../../src/core/log/state.ts";
import { createEntry } from "../../../src/core/raft/messages.ts";
import { toIndex } from "../../../src/core/raft/types.ts";
import { salvageRows } from "../../../src/node/salvage.ts";
import { appendTo, begun, lastIndex, persist, run } from "../../node/storage/fixture.ts";
import { memoryStorage } from "../../node/storage/node-database.ts";
import { backUp, stepsFrom } from "./rounds.ts";
import { SmallArchive } from "./small-archive.ts";

/** A node that has entry 3, which begins a transaction. `complete` gives it entry 4. */
function insideTransaction() {
  const storage = begun(memoryStorage());
  run(storage, [createCommand("a"), createCommand("b")]);
  const decision = decide(appendTo("a"), storage.view(lastIndex(storage)), 2_000);
  if (decision.kind !== "propose") throw new Error("the append is refused");
  const data = markContinues(encodeLogEntry(decision.entry));
  storage.write(persist({ append: [createEntry(toIndex(3), 1, "command", data)] }));
  return { storage, complete: () => void run(storage, [appendTo("b")], { now: 2_001 }) };
}

test("a backup waits for the rest of a transaction", async () => {
  const { storage, complete } = insideTransaction();
  const steps = await stepsFrom(await backUp(new SmallArchive(storage), complete));
  expect(steps.filter(({ step }) => step.kind === "batch")).toMatchObject([{ name: "a" }, { name: "b" }]);
});

test.each([0, 3])("a salvage that resumes after row %i reports half of a transaction", (after) => {
  const { storage, complete } = insideTransaction();
  const request = { kind: "salvage", after: toIndex(after), bytesMax: 9_999, countMax: 9 } as const;
  expect(salvageRows(storage, request)).toMatchObject({ isPartial: true });
  complete();
  expect(salvageRows(storage, request)).toMatchObject({ isPartial: false });
});

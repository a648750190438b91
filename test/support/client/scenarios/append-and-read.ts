import { isProblem } from "../../../../src/client/errors.ts";
import { clientOf, expectEqual, type Setting } from "./scenario.ts";

/** Two writers that expect the same tail: one wins, and the other learns the actual tail. */
export async function conflictsCarryTheTail(setting: Setting): Promise<void> {
  const log = clientOf(setting).log("scenario-conflict");
  await log.create();
  const both = [1, 2].map((json) => log.append({ json }, { expectedSeq: 0 }));
  const outcomes = await Promise.allSettled(both);
  const [conflict] = outcomes.flatMap((outcome) => (outcome.status === "rejected" ? [outcome.reason] : []));
  if (!isProblem(conflict, "sequence-mismatch")) throw new Error(`no conflict: ${conflict}`);
  expectEqual(conflict.problem.tail, 1, "the tail");
}

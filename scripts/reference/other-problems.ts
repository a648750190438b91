import type { OwnProblemName } from "../../src/client/errors.ts";
import { table } from "./table.ts";

const ofClient: Readonly<Record<OwnProblemName, string>> = {
  unreachable:
    "No answer came, and nothing happened. A write that may have happened throws an `OutcomeUnknownError` instead.",
  "unexpected-answer": "The answer is not of this API, for example that of a proxy. Look at the address.",
  "invalid-value":
    "A value does not fit the schema of the log; `issues` says why. `seq` is the record that was read. If it is null, the value was to be appended, and nothing was.",
};

/** Problems that the client finds itself. */
export function clientProblems(): string {
  return table(
    ["`kind`", "what it means"],
    Object.entries(ofClient).map(([kind, meaning]) => [`\`${kind}\``, meaning]),
  );
}

import { foundBy, type TestedMutant } from "./mutant.ts";

const generated = {
  tests: "test/unit/handlers/deployments/deployments.slow.test.ts",
  named: "each balance is right",
};

/** Faults in the rules of decision 63. */
export const mixedCodeMutants: readonly TestedMutant[] = [
  {
    name: "mixed code: the result of a migration gets initial values",
    file: "src/handlers/runner/migration.ts",
    original: "return { ...initial, json };",
    fault: "return withNewFields({ version, json, fields: [] }, initial);",
    ...generated,
  },
  {
    name: "mixed code: a missing step is skipped",
    file: "src/handlers/runner/migration.ts",
    original: "const step = migrations[version];",
    fault: "const step = migrations[version] ?? ((old: object) => old);",
    ...generated,
  },
  {
    name: "mixed code: old code gets a record of a higher version",
    file: "src/handlers/runner/records.ts",
    original: "needed > version",
    fault: "false",
    ...generated,
  },
  {
    name: "mixed code: old code drops a field in the first minute",
    file: "src/handlers/runner/records.ts",
    original: "await dropsField(record, schema, meter)",
    fault: "false",
    ...generated,
  },
  {
    name: "mixed code: a handler forgets its former patterns",
    file: "src/handlers/leader/metadata/metadata.ts",
    original: "uncoveredPatterns(control, pattern)",
    fault: "control.formerPatterns",
    ...generated,
  },
  {
    name: "mixed code: retention follows only the deployed pattern",
    file: "src/handlers/leader/cursors/retention.ts",
    original: "control?.hasState && mayHaveData(control, log)",
    fault: "false",
    ...generated,
  },
  {
    name: "mixed code: a call without an outcome is applied",
    file: "src/handlers/runner/records.ts",
    original: "wantsResult && !mayApplyCall(accepted, seq)",
    fault: "false",
    ...generated,
  },
  {
    name: "mixed code: a call to a newer state is stored",
    file: "src/handlers/leader/metadata/accepted.ts",
    original: "state && state.version > version",
    fault: "false",
    ...generated,
  },
  {
    name: "mixed code: a runner that holds up a log never restarts",
    file: "src/handlers/runner/rollout.ts",
    original: "this.hasHeldUpLog && ",
    fault: "false && ",
    ...generated,
  },
  {
    name: "mixed code: a runner restarts only at the start of a rollout",
    file: "src/handlers/runner/rollout.ts",
    original: "isRecent(atStart) && ",
    fault: "false && ",
    tests: "test/unit/handlers/leader/versions.test.ts",
    named: "too early",
  },
  ...foundBy("test/unit/handlers/leader/mixed-code.slow.test.ts", [
    {
      name: "mixed code: an output has no version",
      file: "src/handlers/rules/outputs.ts",
      original: "output.schemas && ",
      fault: "false && ",
      named: "a timer takes",
    },
    {
      name: "mixed code: coalesced appends have the version of the first",
      file: "src/log/decide-append.ts",
      original: "schemas.length > 0",
      fault: "false",
      named: "shares its entry",
    },
    {
      name: "mixed code: a log that has queued ignores its backoff",
      file: "src/handlers/leader/turns/early-retry.ts",
      original: "hasNewRecord && ",
      fault: "",
      named: "keeps its backoff",
    },
    {
      name: "mixed code: a trim drops the version of a dead letter",
      file: "src/handlers/leader/metadata/accepted.ts",
      original: "letter?.seq ?? Infinity",
      fault: "Infinity",
      named: "keeps the range",
    },
  ]),
];

import type { TestedMutant } from "./mutant.ts";

/** Faults in what users may send and see (decision 66). */
export const callerMutants: readonly TestedMutant[] = [
  {
    name: "caller: a token that may read all logs can send any command",
    file: "src/handlers/api/caller.ts",
    original: ' && allows(grant, "append", log)',
    fault: "",
    tests: "test/handlers/api/exposure.test.ts",
    named: "only a token",
  },
  {
    name: "caller: a user can name one",
    file: "src/handlers/api/caller.ts",
    original: '(isUser || !allows(grant, "admin", ""))',
    fault: '!allows(grant, "admin", log)',
    tests: "test/handlers/api/exposure.test.ts",
    named: "only a token",
  },
  {
    name: "caller: a user shares the ids that the Worker uses in her name",
    file: "src/handlers/api/caller.ts",
    original: "[name, isUser]",
    fault: "[name]",
    tests: "test/handlers/api/caller.test.ts",
    named: "nobody can take",
  },
  {
    name: "caller: users without a subject share the Worker's ids",
    file: "src/handlers/api/caller.ts",
    original: "name === null && !isUser",
    fault: "name === null",
    tests: "test/handlers/api/caller.test.ts",
    named: "nobody can take",
  },
  {
    name: "caller: an append can take a call's id",
    file: "src/handlers/api/caller.ts",
    original: 'callProducerId(id, "")',
    fault: "id",
    tests: "test/handlers/api/caller.test.ts",
    named: "nobody can take",
  },
  {
    name: "caller: the exposed schema hides a command by changing it",
    file: "src/handlers/api/call-record.ts",
    original: "if (sent === allowed) return true;",
    fault: "if (!isNested(sent)) return true;",
    tests: "test/handlers/api/exposure.test.ts",
    named: "through a schema",
  },
  {
    name: "caller: a command arrives through another handler",
    file: "src/handlers/api/call-record.ts",
    original: "other !== callee &&",
    fault: "other === callee &&",
    tests: "test/handlers/api/exposure.test.ts",
    named: "another handler",
  },
  {
    name: "caller: the action state gives every field",
    file: "src/handlers/wire/exposure.ts",
    original: "? exposed : null",
    fault: '? "all" : null',
    tests: "test/handlers/api/exposure.test.ts",
    named: "of all routes",
  },
];

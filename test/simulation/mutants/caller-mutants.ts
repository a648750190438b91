import { foundBy, type TestedMutant } from "./mutant.ts";

/** Faults in what users may send and see (decision 66). */
export const callerMutants: readonly TestedMutant[] = [
  ...foundBy("test/unit/handlers/api/exposure.test.ts", [
    {
      name: "caller: a token that may read all logs can send any command",
      file: "src/handlers/api/caller.ts",
      original: ' && allows(grant, "append", log)',
      fault: "",
      named: "only a token",
    },
    {
      name: "caller: a user can name one",
      file: "src/handlers/api/caller.ts",
      original: '(isUser || !allows(grant, "admin", ""))',
      fault: '!allows(grant, "admin", log)',
      named: "only a token",
    },
    {
      name: "caller: the exposed schema hides a command by changing it",
      file: "src/handlers/api/user-call.ts",
      original: "text === sent ? given.value : utf8.encode(text)",
      fault: "given.value",
      named: "through a schema",
    },
    {
      name: "caller: a command arrives through another handler",
      file: "src/handlers/api/user-call.ts",
      original: "other !== callee &&",
      fault: "other === callee &&",
      named: "another handler",
    },
    {
      name: "caller: the action state gives every field",
      file: "src/handlers/wire/exposure.ts",
      original: "? exposed : null",
      fault: '? "all" : null',
      named: "of all routes",
    },
    {
      name: "caller: a command passes under a key that was not sent",
      file: "src/handlers/api/user-call.ts",
      original: "again !== text &&",
      fault: "again.length <= text.length &&",
      named: "under a key",
    },
  ]),
  ...foundBy("test/unit/handlers/api/caller.test.ts", [
    {
      name: "caller: a user shares the ids that the Worker uses in her name",
      file: "src/handlers/api/caller.ts",
      original: "[name, isUser]",
      fault: "[name]",
      named: "nobody can take",
    },
    {
      name: "caller: users without a subject share the Worker's ids",
      file: "src/handlers/api/caller.ts",
      original: "name === null && !isUser",
      fault: "name === null",
      named: "nobody can take",
    },
    {
      name: "caller: an append can take a call's id",
      file: "src/handlers/api/caller.ts",
      original: 'callProducerId(id, "")',
      fault: "id",
      named: "nobody can take",
    },
  ]),
  {
    name: "caller: a default makes a call larger than its limit",
    file: "src/handlers/api/user-call.ts",
    original: "value.length > maxCallBytes",
    fault: "sent.length > maxCallBytes",
    tests: "test/unit/handlers/api/user-call.test.ts",
    named: "as stored",
  },
  {
    name: "caller: a lower limit denies that a call was stored",
    file: "src/protocol/transport/settling.ts",
    original: '!("handler" in facts)',
    fault: "facts !== null",
    tests: "test/unit/handlers/api/user-call.test.ts",
    named: "lower limit",
  },
  {
    name: "caller: a tenant's search is free",
    file: "src/client/schema.ts",
    original: "meter?.(size);",
    fault: "meter?.(0);",
    tests: "test/unit/handlers/runner/search-cost.test.ts",
    named: "counts",
  },
];

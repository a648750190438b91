import type { TestedMutant } from "./mutant.ts";

const inReader = { file: "src/client/state-reader.ts", tests: "test/unit/client/follow.isolated.test.ts" };

/** Known faults in how the client follows a state. */
export const stateClientMutants: readonly TestedMutant[] = [
  {
    ...inReader,
    name: "state client: a late push replaces a newer read",
    original: "push.index > index",
    fault: "push.index !== index",
    named: "never goes back",
  },
  {
    ...inReader,
    name: "state client: a push in the old shape replaces the migrated state",
    original: "push.index > index",
    fault: "push.index >= index",
    named: "two shapes",
  },
  {
    ...inReader,
    name: "state client: indexes of two epochs are compared",
    original: "epoch !== 0 && push.epoch !== epoch",
    fault: "false",
    named: "a restore",
  },
  {
    ...inReader,
    name: "state client: a refused probe hides an outage",
    original: '"reader", { path })',
    fault: '"reader")',
    named: "not taken for blocked sockets",
  },
  {
    name: "state client: a change that is undone after a read is missed",
    file: "src/client/state-reader.ts",
    original: "this.#hasPassed(mailbox.last)",
    fault: "false",
    tests: "test/unit/client/follow.isolated.test.ts",
    named: "changes back",
  },
  {
    name: "state client: a call overtakes one whose outcome is unknown",
    file: "src/client/react/call-queue.ts",
    original: "this.#inDoubt = call;",
    fault: "this.#inDoubt = null;",
    tests: "test/unit/client/call-queue.isolated.slow.test.ts",
    named: "overtakes",
  },
];

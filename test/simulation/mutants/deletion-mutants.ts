import type { Mutant } from "./mutant.ts";

/** A known fault in an object's own shell. The simulator does not run that code, so one file of tests must find the fault. */
export interface TestedMutant extends Mutant {
  readonly tests: string;
}

export const deletionMutants: readonly TestedMutant[] = [
  {
    name: "a node removes its alarm before its data",
    file: "src/node/object/deletable.ts",
    original: "await storage.deleteAll();",
    fault: "await storage.deleteAlarm(); await storage.deleteAll();",
    tests: "test/routing/deletion.test.ts",
  },
  {
    name: "the deliverer removes its alarm before its data",
    file: "src/streams/subscriptions/deliverer.ts",
    original: "await this.ctx.storage.deleteAll();",
    fault: "await this.ctx.storage.deleteAlarm(); await this.ctx.storage.deleteAll();",
    tests: "test/workerd/subscriptions.test.ts",
  },
];

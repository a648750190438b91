import { foundBy, type TestedMutant } from "./mutant.ts";

const views = "src/handlers/rules/views.ts";
const committed = "src/handlers/leader/committed-states.ts";
const followed = "src/node/reading/followed-states.ts";
const readerTests = "test/unit/handlers/leader/followed-states.test.ts";

/** Faults in what a node sends to the readers of a state (decision 65). */
export const stateReaderMutants: readonly TestedMutant[] = [
  ...foundBy("test/unit/handlers/leader/hidden-fields.slow.test.ts", [
    {
      name: "sent states: a node trusts its own list of fields",
      file: committed,
      original: "isViewAgreed(newest, view) && ",
      fault: "",
      named: "hides a field.*gradual deployment",
    },
    {
      name: "sent states: a rollback hides nothing",
      file: views,
      original: " && !known.dispute?.views.includes(view)",
      fault: "",
      named: "hides a field.*gradual rollback",
    },
    {
      name: "sent states: a dispute ends while older code still writes",
      file: views,
      original: " && Math.abs(now - at) < DISPUTE_MS",
      fault: "",
      named: "has been silent",
    },
    {
      name: "sent states: the list is applied to a state of another version",
      file: views,
      original: "stored.version === initial.version && ",
      fault: "",
      named: "new version.*hibernated",
    },
    {
      name: "sent states: a socket of unknown code gets the old fields",
      file: committed,
      original: "if (version > knownVersion) return signal;",
      fault: "",
      named: "does not know yet",
    },
    {
      name: "sent states: a deployment concerns no quiet state",
      file: followed,
      original: "this.#deployment === before ?",
      fault: "true ?",
      named: "quiet state",
    },
    {
      name: "sent states: a deployment just after a read is no news",
      file: committed,
      original: "Math.max(changedAt, deployedAt)",
      fault: "changedAt",
      named: "before the subscription",
    },
    {
      name: "sent states: the end of a rollout is no news",
      file: committed,
      original: "Number(newest?.dispute !== undefined)",
      fault: "0",
      named: "once that code is gone",
    },
  ]),
  {
    name: "sent states: a reader goes on in a new log of the same name",
    file: followed,
    original: "position.log !== log?.id",
    fault: "log === null",
    tests: readerTests,
    named: "ends with its log",
  },
  {
    name: "sent states: a node that is behind sends an older state",
    file: "src/node/reading/fan-out.ts",
    original: "reader.position.minIndex > index",
    fault: "false",
    tests: readerTests,
    named: "does not go back",
  },
  {
    name: "sent states: a node without a leader keeps its readers",
    file: "src/node/sessions/sockets.ts",
    original: "this.fanOut.hasReaders && this.#deps.node.isCutOff",
    fault: "false",
    tests: "test/simulation/cut-off-readers.slow.test.ts",
    named: "a state via",
  },
  {
    name: "sent states: one user who does not read holds up the others",
    file: "src/node/sessions/unread.ts",
    original: "this.#count(user, size + MESSAGE_BYTES);",
    fault: "",
    tests: "test/unit/node/sessions/unread.test.ts",
    named: "holds up no other user",
  },
  {
    name: "sent states: an old event stream still reports its views",
    file: "src/worker/http/request-context.ts",
    original: "views && { views }",
    fault: "world.views && { views: world.views() }",
    tests: "test/unit/worker/api/logs/timed.test.ts",
    named: "carry no views",
  },
];

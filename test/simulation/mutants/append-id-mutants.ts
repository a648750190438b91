import { foundBy, type TestedMutant } from "./mutant.ts";

const appendIds = "src/node/requests/append-ids.ts";
const serve = "src/node/serving/serve.ts";
const toLeader = "src/routing/to-leader.ts";

/** Faults in the ids of appends without a producer (decision 86). */
export const appendIdMutants: readonly TestedMutant[] = [
  ...foundBy("test/unit/node/append-ids.test.ts", [
    {
      name: "append ids: an evicted id counts as absent",
      file: appendIds,
      original: "this.#scanLeft.entries = 0;",
      fault: "this.#knownAfter = 0;",
      named: "evicted",
    },
    {
      name: "append ids: a leader takes an index beyond its log",
      file: appendIds,
      original: " && afterIndex <= this.#raft.state.lastIndex",
      fault: "",
      named: "beyond its log",
    },
    {
      name: "append ids: they outlive their leader's term",
      file: appendIds,
      original: "this.#outcomes.clear();",
      fault: "",
      named: "leads again",
    },
    {
      name: "append ids: two copies share an entry",
      file: serve,
      original: "queued.id === id",
      fault: "false",
      named: "two copies",
    },
    {
      name: "append ids: a repeat is answered before the commit",
      file: serve,
      original: "found.index <= commitIndex",
      fault: "found.index <= lastIndex",
      named: "waits for the commit",
    },
    {
      name: "append ids: all appends of an entry recover the first one's position",
      file: "src/log/append-ids.ts",
      original: "entry.start + offset",
      fault: "entry.start",
      named: "first answer",
    },
  ]),
  ...foundBy("test/unit/routing/plain-appends.test.ts", [
    {
      name: "append ids: a compacted id counts as absent",
      file: appendIds,
      original: "this.#knownAfter <= afterIndex && ",
      fault: "",
      named: "forgotten its id",
    },
    {
      name: "append ids: an append in doubt gets a new one",
      file: toLeader,
      original: "if (attempts.mayHaveHappened) throw attempts.problem();",
      fault: "",
      named: "forgotten its id",
    },
    {
      name: "append ids: an append in doubt goes to another shard",
      file: "src/routing/shards.ts",
      original: "send, canRepeat(command))",
      fault: "send, true)",
      named: "another shard",
    },
    {
      name: "append ids: any refusal settles all copies",
      file: toLeader,
      original: "isHarmless(this.#request) ||",
      fault: "this.#identity !== null ||",
      named: "settles a lost copy",
    },
    {
      name: "append ids: an idle isolate keeps its old index",
      file: "src/routing/leader-hints.ts",
      original: "members.length === 1",
      fault: "true",
      named: "was idle",
    },
  ]),
];

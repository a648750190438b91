import type { Mutant } from "./mutant.ts";

const toLeader = "src/routing/to-leader.ts";

const everyRefusalIsDefinite = {
  file: toLeader,
  original: "settlesEarlierAttempts(outcome.refusal.reason, outcome.refusal)",
  fault: '!["stale-producer-epoch", "overtaken", "moved"].includes(outcome.refusal.reason)',
};

const numberIsReused = {
  file: "src/client/appending.ts",
  original: "this.#free.push({ id: batch.id, epoch: batch.epoch + 1, seq: 0 });",
  fault: "this.#free.push(batch);",
};

/** Known faults in the client, the Worker and the routing. The simulation of the whole path finds them. */
export const clusterMutants: readonly Mutant[] = [
  {
    name: "whole path: a hedge's refusal is definite, and its number is used again",
    ...everyRefusalIsDefinite,
    also: [
      {
        file: toLeader,
        original: "producer === null || expectedSeq !== null || fencingToken !== null",
        fault: "producer === null",
      },
      { ...numberIsReused, fault: 'if (!isProblem(error, "outcome-unknown")) this.#free.push(batch);' },
    ],
  },
  { name: "whole path: the client reuses a number after an unknown outcome", ...numberIsReused },
  {
    name: "whole path: the client forgets an attempt that got no answer",
    file: "src/client/connection.ts",
    original: 'if (fate !== "unknown") history.isUncertain = isUncertain;',
    fault: 'if (fate !== "unknown") history.isUncertain = false;',
  },
  {
    name: "whole path: a producer forgets the batches of a broken session",
    file: "src/client/delivery.ts",
    original: "batch.isUncertain = true;",
    fault: "batch.isUncertain = false;",
  },
  {
    name: "whole path: other records under a used id count as a duplicate",
    file: "src/log/decide-append.ts",
    original: "if (hasOtherRecords(tuple, batch))",
    fault: "if (false)",
  },
  {
    name: "whole path: a rival's equal records count as a duplicate",
    file: "src/client/backlog.ts",
    original: "{ id: name, nonce: randomNonce() }",
    fault: "{ id: name }",
  },
  {
    name: "whole path: a rival may send the next batch, though no duplicate",
    file: "src/log/decide-append.ts",
    original: "last !== null && isOtherInstance(tuple, last)",
    fault: "last !== null && tuple.seq <= last.seq && isOtherInstance(tuple, last)",
  },
  {
    name: "whole path: a session does not compare a duplicate",
    file: "src/node/sessions/appends.ts",
    original: "withFingerprint(message.producer ?? null, batch.records)",
    fault: "message.producer ?? null",
  },
  {
    name: "whole path: a live reader goes on at its last record",
    file: "src/client/live-reader.ts",
    original: "(records.at(-1)?.seq ?? this.#next - 1) + 1",
    fault: "records.at(-1)?.seq ?? this.#next",
  },
  {
    name: "whole path: the Worker drops the fencing token of an append",
    file: "src/worker/api/logs/append.ts",
    original: "query.fencing_token ?? null",
    fault: "null",
  },
  {
    name: "whole path: the routing repeats an append without a producer",
    file: "src/routing/attempts.ts",
    original: "return command.producer !== null;",
    fault: "return true;",
  },
  {
    name: "whole path: the routing makes every read local",
    file: "src/routing/context.ts",
    original: "  consistency,\n  minIndex",
    fault: '  consistency: "local",\n  minIndex',
  },
];

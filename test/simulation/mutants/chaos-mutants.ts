import type { Mutant } from "./mutant.ts";

export interface ChaosMutant extends Mutant {
  /** How many shards the cluster needs to show the fault (default 1). */
  readonly shards?: number;
}

/** Known faults in what clients see at a disconnect: some for each part of the oracle. */
export const mutants: readonly ChaosMutant[] = [
  {
    name: "an event has the id of its record",
    file: "src/protocol/sessions/messages.ts",
    original: "seq + 1)}",
    fault: "seq)}",
  },
  {
    name: "a live reader without credit loses a record",
    file: "src/node/reading/fan-out.ts",
    original: "credit: position.credit + bytes, stalledAt: null });",
    fault:
      "credit: position.credit + bytes, stalledAt: null, next: (position.stalledAt === null ? position.next : position.next + 1) as typeof position.next });",
  },
  {
    name: "an append is answered before it is committed",
    file: "src/node/serving/serve-command.ts",
    original: "awaitEntry(deps, index, term, toAnswer(outcome), caller.pending);",
    fault: "caller.pending.answer(toAnswer(outcome));",
  },
  {
    name: "a producer's retry is stored again",
    file: "src/log/decide-append.ts",
    original: "return { ...first, duplicate: true };",
    fault: "return null;",
  },
  {
    name: "the scrubber checks no row",
    file: "src/node/tasks/scrubber.ts",
    original: "if (sleepState !== null || now() < this.#dueAt) return;",
    fault: "return;",
  },
  {
    name: "a handler's replay emits again",
    file: "src/handlers/runner/job.ts",
    original: "if (this.#job.emits) this.#outputs.addAll(scope.emitted);",
    fault: "this.#outputs.addAll(scope.emitted);",
  },
  {
    name: "a handler's outputs have no producer",
    // Within a shard, an output shares the transaction of its position, so it is never sent twice.
    shards: 2,
    file: "src/handlers/rules/outputs.ts",
    original: "producer: producer && { ...producer, seq: 0 },",
    fault: "",
  },
];

/** Known faults that a crashed object does not show, because its successor has the same global variables. */
export const processMutants: readonly Mutant[] = [
  {
    name: "a stored checksum depends on the memory of the process",
    file: "src/store/checksums.ts",
    original: 'import { crc32c } from "../raft/crc32c.ts";',
    fault: `import { crc32c as plain } from "../raft/crc32c.ts";
      const crc32c = (bytes) => (plain(bytes) ^ (globalThis.salt ??= Math.random() * 2 ** 31)) >>> 0;`,
    // The golden rows would stop this build before any process is killed.
    also: [{ file: "src/node/node-object.ts", original: "misread.length > 0", fault: "false" }],
  },
];

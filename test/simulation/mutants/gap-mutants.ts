import { foundBy, type TestedMutant } from "./mutant.ts";

/** Known faults in removing the records that neither a log nor its forks need (decision 8). */
export const gapMutants: readonly TestedMutant[] = [
  ...foundBy("test/unit/node/trimmed-records.slow.test.ts", [
    {
      name: "gaps: only a prefix is freed",
      file: "src/log/state-machine/derived.ts",
      original: "if (end <= kept) return;",
      fault: "if (kept > 0) return;",
      named: "fill the shard",
    },
    {
      name: "gaps: a trim redacts nothing",
      file: "src/log/state-machine/derived.ts",
      original: "yield* changes;",
      fault: "",
      named: "a small batch",
    },
    {
      name: "gaps: no vacuum follows a redaction",
      file: "src/log/state-machine/redaction.ts",
      original: "deleteRange({ from: batches.after(start).from, until: put.key }), ",
      fault: "",
      named: "a fork shares",
    },
    {
      name: "gaps: retention writes a large batch again for each append",
      file: "src/node/propose.ts",
      original: 'by === "task" && entry.kind === "alter"',
      fault: "false",
      named: "retention does not",
    },
    {
      name: "gaps: the first needed record ignores forks of forks",
      file: "src/log/view.ts",
      original: "firstNeededSeq(fork, view, known)",
      fault: "liveIncarnation(fork, view)?.state.earliest ?? Infinity",
      named: "chain of forks",
    },
  ]),
  ...foundBy("test/unit/backup/gaps.slow.test.ts", [
    {
      name: "gaps: the batch in which a fork branches off is freed",
      file: "src/log/state-machine/derived.ts",
      original: "storedUntil(id, gap.from, view)",
      fault: "gap.from",
      named: "at once",
    },
    {
      name: "gaps: the cleanup redacts nothing",
      file: "src/log/state-machine/cleanup.ts",
      original: "yield* this.#visitCutBatches(log);",
      fault: "",
      named: "after the cleanup",
    },
    {
      name: "gaps: a restored source skips a gap before its fork begins",
      file: "src/backup/replay.ts",
      original: "state.start <= tail",
      fault: "false",
      named: "a restore",
    },
    {
      name: "gaps: the archive waits at a gap",
      file: "src/log/archive.ts",
      original: "until === end && end < tail.seq",
      fault: "false",
      named: "the archive gets past",
    },
  ]),
];

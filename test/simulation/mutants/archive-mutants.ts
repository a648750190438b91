import { hasForks, hasSegments, type Mutant } from "./mutant.ts";

/** Faults in the archive: in what is written there, what an entry says of it, and what is removed. */
export const archiveMutants: readonly Mutant[] = [
  {
    name: "batches go before their segment is durable",
    file: "src/node/archive/archiver.ts",
    original: "() => this.#verify(log, segment, 0, 0));",
    fault: "() => this.#deps.enter(() => this.#commit(log, segment)));",
  },
  {
    name: "a segment of a deposed leader is taken for true",
    suits: hasSegments,
    file: "src/node/archive/archiver.ts",
    original: 'if (role.name !== "leader" || currentTerm !== segment.term) return;',
    fault: 'if (role.name !== "leader" || currentTerm < segment.term) return;',
  },
  {
    name: "a fork's history is removed from the archive",
    suits: (plan) => hasSegments(plan) && hasForks(plan),
    file: "src/log/archive.ts",
    original: "if (until <= firstNeededSeq(log, view, known)) return true;",
    fault: "if (until <= (liveIncarnation(log, view)?.state.earliest ?? until)) return true;",
  },
  {
    name: "an object is removed while its entry may still come",
    file: "src/log/archive.ts",
    original: "return named.term < term ||",
    fault: "return named.term <= term ||",
  },
  {
    name: "a segment is taken that does not follow the one before",
    suits: hasSegments,
    file: "src/log/archive.ts",
    original: "if (nextToArchive(incarnation, view) !== segment.from) return null;",
    fault: "",
  },
  {
    name: "damaged bytes are taken for a segment",
    file: "src/log/entry-codec.ts",
    original: "return bytes.length === length && crc32c(bytes) === checksum;",
    fault: "return bytes.length === length || crc32c(bytes) === checksum;",
  },
  {
    name: "a producer is forgotten when its last batch is archived",
    suits: (plan) => hasSegments(plan) && plan.options.forgetting.afterMs === 0,
    file: "src/log/state-machine/cleanup.ts",
    original: "isLast ? isBatchForgotten(batch, byLog) :",
    fault: "isLast ? batch.start < state.archived :",
  },
  {
    name: "a trimmed segment stays",
    suits: (plan) => hasSegments(plan) && hasForks(plan),
    file: "src/log/state-machine/derived.ts",
    original: "if (state.archived > state.start) yield",
    fault: "if (gap.until === Infinity) yield",
  },
  {
    name: "what a leader leaves behind in the archive stays",
    file: "src/node/archive/reclaimer.ts",
    original: "if (now >= this.#orphanScanAt) {",
    fault: "if (now < 0) {",
  },
];

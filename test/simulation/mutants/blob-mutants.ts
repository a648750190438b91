import { foundBy, type TestedMutant } from "./mutant.ts";

/** Known faults of blobs and of deferred ranges (decision 59). */
export const blobMutants: readonly TestedMutant[] = [
  ...foundBy("test/unit/store/blobs.test.ts", [
    {
      name: "blobs: a page deletes a blob that the log needs",
      file: "src/store/ordered-map.ts",
      original: "if (id < this.#log.firstBlobId)",
      fault: "",
      named: "whichever",
    },
    {
      name: "blobs: a page leaves its blob behind",
      file: "src/store/ordered-map.ts",
      original: "id < this.#log.firstBlobId",
      fault: "false",
      named: "whichever",
    },
    {
      name: "blobs: the log deletes a blob that a page needs",
      file: "src/store/write-ahead-log.ts",
      original: "!pages.refersTo(key, id)",
      fault: "true",
      named: "whichever",
    },
    {
      name: "blobs: a replaced blob stays with its key",
      file: "src/store/ordered-map.ts",
      original: "this.#blobIdAt(key) === id",
      fault: "this.#blobIdAt(key) !== null",
      named: "replaced entry",
    },
    {
      name: "blobs: a snapshot leaves the old blobs",
      file: "src/store/ordered-map.ts",
      original: "dropSome(this.#log.firstBlobId,",
      fault: "dropSome(0,",
      named: "a snapshot",
    },
    {
      name: "blobs: a page refers to any amount",
      file: "src/store/page.ts",
      original: "Math.floor(length * BLOB_SHARE)",
      fault: "0",
      named: "bounded steps",
    },
    {
      name: "blobs: one blob passes for another",
      file: "src/store/blobs.ts",
      original: "crc32c(value, id >>> 0)",
      fault: "crc32c(value)",
      named: "is damage",
    },
    {
      name: "blobs: the scrubber skips them",
      file: "src/store/blob-scrubber.ts",
      original: "if (id !== null) blobBytes",
      fault: "if (false) blobBytes",
      named: "is damage",
    },
  ]),
  ...foundBy("test/unit/store/deferred-ranges.slow.test.ts", [
    {
      name: "sweep: a checkpoint defers nothing",
      file: "src/store/engine.ts",
      original: "continueCheckpoint(this.lacksMemory)",
      fault: "continueCheckpoint()",
      named: "holds up",
    },
    {
      name: "sweep: a restart forgets a deferred range",
      file: "src/store/ordered-map.ts",
      original: "deferred: this.#deferred.ranges",
      fault: "deferred: []",
      named: "restart",
    },
    {
      name: "sweep: a deferred range takes a later key",
      file: "src/store/map/memtable.ts",
      original: "key < range.until ? key : range.until",
      fault: "range.until",
      named: "restart",
    },
    {
      name: "sweep: a vacuum ends before the sweep",
      file: "src/store/write-ahead-log.ts",
      original: " && !pages.isSweeping",
      fault: "",
      named: "vacuum",
    },
    {
      name: "sweep: checkpoints starve a sweep",
      file: "src/store/engine.ts",
      original: " && this.#sweptBytes > SWEEP_RATIO * this.#map.recentBytes",
      fault: "",
      named: "under load",
    },
    {
      name: "sweep: a deferred range hides a snapshot's keys",
      file: "src/store/ordered-map.ts",
      original: 'this.#deferred.remove({ from: "", until: AFTER_KEYS });',
      fault: "",
      named: "a snapshot",
    },
  ]),
];

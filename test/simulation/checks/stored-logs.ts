import { endOfName } from "../../../src/log/forgotten.ts";
import type { MapReads } from "../../../src/log/state-machine/reads.ts";
import { BlockCache } from "../../../src/node/archive/block-cache.ts";
import { tryEvaluateQuery } from "../../../src/node/reading/queries.ts";
import type { PageQuery, QueryResult } from "../../../src/protocol/transport/requests.ts";
import type { Index } from "../../../src/raft/types.ts";
import type { Bucket } from "../world/bucket.ts";
import { require } from "./finding.ts";
import { checkObservation } from "./observations.ts";
import type { Replay } from "./replay.ts";

const everything = { recordsMax: Number.MAX_SAFE_INTEGER, bytesMax: Number.MAX_SAFE_INTEGER };

/** Finds an object of the archive. */
type Find = (name: string) => Uint8Array | undefined;

/** The result of a query from a node's map and, for what is archived, from the bucket. */
function readWhole(query: PageQuery, view: MapReads, find: Find): QueryResult {
  const shelf = new BlockCache({
    get: (name, offset, length, done) => done(find(name)?.slice(offset, offset + length) ?? null),
  });
  for (;;) {
    const result = tryEvaluateQuery(query, view, shelf);
    if (result.kind !== "blocks-missing") return result;
    shelf.fetch(result.locations, {
      tenant: "",
      isWaiting: () => true,
      done: (isThere) => {
        require(isThere, "archive", () => `the bucket lacks ${result.locations.map(({ name }) => name)}`);
      },
    });
  }
}

/** The logs in `view` must be the result of their entries up to `upTo`, which `replay` has seen. */
export function compareLogs(view: MapReads, replay: Replay, upTo: Index, bucket: Bucket): void {
  // An older state of a log may need what was removed since.
  const find: Find = (object) => bucket.objects.get(object) ?? bucket.removed.get(object);
  const living: string[] = [];
  for (const name of replay.names.keys()) {
    const incarnation = replay.incarnation(name, upTo);
    if (incarnation === null) continue;
    const from = { at: "earliest" } as const;
    const query = { kind: "page", name, from, until: null, waitMs: 0, ...everything } as const;
    const result = readWhole(query, view, find);
    checkObservation(replay, { name, from, index: upTo, result });
    const { tail = 0, timestamp } = incarnation.at(upTo) ?? {};
    require(endOfName(name, view) === Math.max(tail, incarnation.state.beyond), "storage", () =>
      `the next log named ${name} would begin elsewhere`);
    if (replay.isForgotten(incarnation, upTo)) continue;
    const end = view.tail(incarnation.id);
    require(end.seq === tail && end.timestamp === timestamp, "storage", () => `${name} ends elsewhere`);
    if (!incarnation.isPresentAt(upTo)) continue;
    living.push(name);
    for (const key of new Set(incarnation.metadataEntries.map((metadata) => metadata.key))) {
      const found = view.metadata(incarnation.id, key)?.value ?? null;
      const isRight = String(found) === String(incarnation.metadata(key, upTo)?.value ?? null);
      require(isRight, "storage", () => `metadata entry ${key} of ${name} is wrong`);
    }
  }
  const names = view.names({ prefix: "", after: null, limit: living.length + 1 });
  require(String(names) === String(living.sort()), "storage", () => `there are ${names}, not ${living}`);
}

/**
 * A retry finds its batch while that is in the map, and the last batch of its producer even if that is
 * trimmed or archived. `view` and `replay` must be as of the same entry.
 */
export function compareProducers(view: MapReads, replay: Replay): void {
  for (const { id, name, state, batches } of replay.living()) {
    const lastOf = new Map(batches.map(({ producer, index }) => [producer?.id, index]));
    for (const { producer, index, end } of batches) {
      if (producer === null) continue;
      if (end <= Math.max(state.earliest, state.archived) && lastOf.get(producer.id) !== index) continue;
      const found = view.batch(id, producer.id, producer.epoch, producer.seq);
      require(found?.index === index, "storage", () =>
        `a retry of entry ${index} of ${name} finds ${found?.index}`);
    }
  }
}

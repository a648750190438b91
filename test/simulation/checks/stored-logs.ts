import { endOfName } from "../../../src/core/log/forgotten.ts";
import type { Index } from "../../../src/core/raft/types.ts";
import { BlockCache } from "../../../src/node/archive/block-cache.ts";
import { resultOf } from "../../../src/node/reading/queries.ts";
import type { Storage } from "../../../src/node/storage/contract.ts";
import type { PageResult, PullQuery, Query, QueryResult } from "../../../src/protocol/transport/requests.ts";
import type { Bucket } from "../world/bucket.ts";
import { require } from "./finding.ts";
import { checkObservation } from "./observations.ts";
import type { Replay } from "./replay.ts";

const everything = { recordsMax: Number.MAX_SAFE_INTEGER, bytesMax: Number.MAX_SAFE_INTEGER };

/** Finds an object of the archive. */
type Find = (name: string) => Uint8Array | undefined;

/** The result of a query from a node's rows and, for what is archived, from the bucket. */
function readWhole(query: Exclude<Query, PullQuery>, storage: Storage, upTo: Index, find: Find): QueryResult {
  const shelf = new BlockCache({
    get: (name, offset, length, done) => done(find(name)?.slice(offset, offset + length) ?? null),
  });
  for (;;) {
    const result = resultOf(query, storage, upTo, shelf);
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

/** All records that a log still has. */
export function pageOf(name: string, storage: Storage, upTo: Index, find: Find): PageResult {
  const query = {
    kind: "page",
    name,
    from: { at: "earliest" },
    until: null,
    waitMs: 0,
    ...everything,
  } as const;
  const result = readWhole(query, storage, upTo, find);
  require(result.kind === "page", "storage", () => `${name} gives a ${result.kind}`);
  return result;
}

/**
 * The logs in `storage` as of `upTo` must be the result of their entries, which `replay` has seen up to
 * there.
 */
export function compareLogs(storage: Storage, replay: Replay, upTo: Index, bucket: Bucket): void {
  const view = storage.view(upTo);
  // An older state of a log may need what was removed since.
  const find: Find = (object) => bucket.objects.get(object) ?? bucket.removed.get(object);
  const living: string[] = [];
  for (const name of replay.names.keys()) {
    const incarnation = replay.incarnation(name, upTo);
    if (incarnation === null) continue;
    const from = { at: "earliest" } as const;
    const query = { kind: "page", name, from, until: null, waitMs: 0, ...everything } as const;
    const result = readWhole(query, storage, upTo, find);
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
  const names = storage.names({ prefix: "", after: null, limit: living.length + 1, upTo });
  require(String(names) === String(living.sort()), "storage", () => `there are ${names}, not ${living}`);
}

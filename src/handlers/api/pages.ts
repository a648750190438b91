// What the lists of dead letters and of timers have in common.

import { naturalParameter } from "../../protocol/http/parameters.ts";
import * as z from "../../protocol/http/zod.ts";
import { batchJson } from "../../protocol/records/page-body.ts";
import { recordOutput } from "../../protocol/records/schemas.ts";
import type { RequestContext } from "../../routing/context.ts";
import { shardsKnown } from "../../worker/api/cluster/cluster-status.ts";
import { encodeListCursor } from "../../worker/http/query-and-headers.ts";
import type { Output } from "../rules/state.ts";

/** Limits on the items in a page, and on those read from all shards together. */
export const PAGE_MAX = 100;
const READ_MAX = 400;

export const limitParameter = (items: string) =>
  naturalParameter(1, PAGE_MAX)
    .default(PAGE_MAX)
    .meta({ description: `The maximum number of ${items} in a page.`, default: PAGE_MAX });

/** How many items to ask each shard for. Only one shard has the items of a log. */
export const limitPerShard = (ctx: RequestContext, log: string | undefined, limit: number): number =>
  log === undefined ? Math.min(limit, Math.ceil(READ_MAX / shardsKnown(ctx).length)) : limit;

/**
 * Merges the lists of all shards. The page ends at the lowest id where any list was cut off. That shard may
 * have more items just after it, and a later cursor would skip them.
 */
export function mergedPage<Item>(
  lists: readonly { readonly items: readonly Item[]; readonly next: string | null }[],
  idOf: (item: Item) => string,
  limit: number,
): { readonly items: readonly Item[]; readonly cursor: string | null } {
  // A log that a split has just moved may be in two lists. The later shard has its newer state.
  const byId = new Map(lists.flatMap(({ items }) => items).map((item) => [idOf(item), item]));
  const ids = [...byId.keys()].sort();
  const ends = lists.flatMap(({ next }) => next ?? []);
  const [end] = (ids.length > limit ? ends.concat(ids.slice(limit - 1, limit)) : ends).sort();
  const items = ids.filter((id) => end === undefined || id <= end).flatMap((id) => byId.get(id) ?? []);
  return { items, cursor: end === undefined ? null : encodeListCursor(end) };
}

export const emittedOutput = z
  .object({
    log: z.string().describe("The log that the records are for."),
    records: z
      .array(recordOutput.pick({ headers: true, data: true, json: true, base64: true }))
      .describe("The records, as the handler emitted them."),
  })
  .meta(z.openApiName("PendingOutput"));

/** Formats emitted records for the API. The records are never parsed, so that their JSON keeps its bytes. */
export const outputJson = ({ log, records }: Output): string =>
  `{"log":${JSON.stringify(log)},"records":${batchJson(records)}}`;

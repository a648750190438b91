// Suppose that the family `users/:id/orders` has the id `urn:ada`, and an operator erases `users/urn:ada/`.
// The records are under `users/urn:3Aada/`, and stay. We can't just erase those too: after an erasure by the
// right spelling, the escaped one belongs to another customer. So an erasure reports them.

import { encodeIdAt } from "../../../client/log-definition.ts";
import { LOG_NAME_LENGTH_MAX } from "../../../log/limits.ts";
import { type ErasureSelection, erasureCovers } from "../../../protocol/transport/erasure.ts";
import type { RequestContext } from "../../../routing/context.ts";
import { firstLogName } from "./logs.ts";

/** Each lookup costs a query in each shard. A name takes about one for each part, and again after each id. */
const LOOKUPS_MAX = 32;

/**
 * The escaped spellings of a name or a prefix that have logs which its erasure leaves.
 *
 * We don't know which parts are ids, and an id may have slashes. So the number of spellings at least doubles
 * with each part, and the search follows only those that some log begins with.
 */
export function findEscapedSpellings(
  ctx: RequestContext,
  selection: ErasureSelection,
): Promise<readonly string[]> {
  const end = selection.name.endsWith("/") ? "/" : "";
  let lookups = 0;

  async function lookUp(prefix: string): Promise<string | null> {
    if (prefix.length > LOG_NAME_LENGTH_MAX || lookups === LOOKUPS_MAX) return null;
    lookups += 1;
    return firstLogName(ctx, prefix);
  }

  /** Finds the spellings that begin with the parts `spelled`, and go on with any spelling of `rest`. */
  async function search(spelled: readonly string[], rest: readonly string[]): Promise<string[]> {
    if (rest.length > 0) {
      const unescaped = search([...spelled, ...rest.slice(0, 1)], rest.slice(1));
      return (await Promise.all([unescaped, searchIds(spelled, rest)])).flat();
    }
    const name = spelled.join("/") + end;
    const log = erasureCovers(selection, name) ? null : await lookUp(name);
    return log !== null && erasureCovers({ ...selection, name }, log) ? [name] : [];
  }

  /** Like `search`, if `rest` begins with an id that is escaped. */
  async function searchIds(spelled: readonly string[], rest: readonly string[]): Promise<string[]> {
    const found: string[] = [];
    for (let count = 1; count <= rest.length; count += 1) {
      const id = rest.slice(0, count).join("/");
      const part = id && encodeIdAt(id, spelled.length);
      if (part === id) continue;
      const parts = [...spelled, part];
      const hasLogs = (await lookUp(parts.join("/"))) !== null;
      if (hasLogs) found.push(...(await search(parts, rest.slice(count))));
      // If no log begins with `a:2Fb`, none begins with `a:2Fb:2Fc`. An id without a slash rules nothing out:
      // `.` becomes `0:.`, but `./a` becomes `.:2Fa`.
      if (!hasLogs && count > 1) break;
    }
    return found;
  }

  return search([], selection.name.replace(/\/$/, "").split("/"));
}

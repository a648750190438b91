// Suppose that the family `users/:id/orders` has the id `urn:ada`, and an operator erases `users/urn:ada/`.
// The records are under `users/urn:3Aada/`, and stay. We can't just erase those too: after an erasure by the
// right spelling, the escaped one belongs to another customer. So an erasure reports them.

import { encodeIdAt } from "../../../client/log-definition.ts";
import { LOG_NAME_LENGTH_MAX } from "../../../log/limits.ts";
import { take } from "../../../log/state-machine/typed-keys.ts";
import { type ErasureSelection, erasureCovers } from "../../../protocol/transport/erasure.ts";
import type { RequestContext } from "../../../routing/context.ts";
import { firstLogName } from "./logs.ts";

/** Each spelling costs a query in each shard. A name of five parts has at most this many. */
const SPELLINGS_MAX = 16;

/** The escaped spellings of a name or a prefix that have logs which its erasure leaves. */
export async function findEscapedSpellings(
  ctx: RequestContext,
  selection: ErasureSelection,
): Promise<readonly string[]> {
  const lookups = [...new Set(take(spellingsOf(selection.name), SPELLINGS_MAX))]
    .filter((name) => name.length <= LOG_NAME_LENGTH_MAX && !erasureCovers(selection, name))
    .map(async (name) => {
      const log = await firstLogName(ctx, name);
      return log !== null && erasureCovers({ ...selection, name }, log) ? [name] : [];
    });
  return (await Promise.all(lookups)).flat();
}

/**
 * We don't know which parts are ids. So this escapes all parts, then each one alone, and then each run of
 * parts, because an id may have slashes.
 */
function* spellingsOf(name: string): Generator<string> {
  const end = name.endsWith("/") ? "/" : "";
  const parts = name.replace(/\/$/, "").split("/");
  const encode = (id: string, at: number): string => id && encodeIdAt(id, at);
  yield parts.map(encode).join("/") + end;
  for (let count = 1; count <= parts.length; count += 1)
    for (let at = 0; at + count <= parts.length; at += 1) {
      const id = parts.slice(at, at + count).join("/");
      const part = encode(id, at);
      if (part !== id) yield parts.toSpliced(at, count, part).join("/") + end;
    }
}

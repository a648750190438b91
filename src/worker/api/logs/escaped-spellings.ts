// Suppose that the family `users/:id/orders` has the id `urn:ada`, and an operator erases `users/urn:ada/`.
// The records are under `users/urn:3Aada/`, and stay. We can't just erase those too: after an erasure by the
// right spelling, the escaped one belongs to another customer. So an erasure reports them.
// The same goes for the other spellings of an id: `users/a@b/` may have its logs under `users/a:40b/`.
//
// We don't know which parts are ids, and an id may have slashes. So the number of spellings at least doubles
// with each part. The search is a skip scan: from the last log that it saw, it jumps to the next place where
// a spelling could be.

import { idSpellings, idsOfPart, spellId } from "../../../client/id-spelling.ts";
import { LOG_NAME_LENGTH_MAX } from "../../../log/limits.ts";
import { type ErasureSelection, erasureCovers } from "../../../protocol/transport/erasure.ts";
import { linearizableRead, queryShard, type RequestContext } from "../../../routing/context.ts";

/** A spelling of the selection's name, or only of its first parts. */
interface Spelling {
  readonly name: string;
  readonly isWhole: boolean;
}

/**
 * One step of the search in one shard, with at most one query. It looks at one log whose name sorts after
 * `after`. It returns the escaped spellings that cover this log, and the next `after`, or null at the end.
 */
export async function searchSpellings(
  shard: RequestContext,
  selection: ErasureSelection,
  after: string,
): Promise<{ escaped: readonly string[]; after: string | null }> {
  const from = firstAfter(spellingsAlong(selection, after), after);
  const log = from === undefined ? undefined : await firstLogFrom(shard, from);
  if (log === undefined) return { escaped: [], after: null };

  const spellings = spellingsAlong(selection, log);
  const found = spellings.filter(
    ({ name, isWhole }) => isWhole && erasureCovers({ ...selection, name }, log),
  );
  return {
    escaped: found.map(({ name }) => name),
    after: firstAfter(spellings, log) === undefined ? null : log,
  };
}

const firstAfter = (spellings: readonly Spelling[], log: string): string | undefined =>
  spellings
    .map(({ name }) => name)
    .sort()
    .find((name) => name > log);

/**
 * Each spelling that the erasure does not cover, up to its first part that differs from the name `log`. There
 * are few of those, however many spellings begin with them.
 */
function spellingsAlong(selection: ErasureSelection, log: string): readonly Spelling[] {
  const parts = selection.name.replace(/\/$/, "").split("/");
  const end = selection.name.endsWith("/") ? "/" : "";

  /** Goes on from `start`, which has `depth` parts and spells the first `done` of `parts`. */
  function* from(start: string, depth: number, done: number): Generator<Spelling> {
    for (const [part, count] of nextParts(parts.slice(done), depth, start.length)) {
      const isWhole = done + count === parts.length;
      const name = start + part + (isWhole ? end : "/");
      if (name.length > LOG_NAME_LENGTH_MAX) continue;
      if (!isWhole && log.startsWith(name)) yield* from(name, depth + 1, done + count);
      else if (!erasureCovers(selection, name)) yield { name, isWhole };
    }
  }
  return [...from("", 0, 0)];
}

/**
 * The ways to spell the first `count` of `rest` as one part with the index `at`, after `used` characters of a
 * name. A single part may be an id, or some spelling of one.
 */
function* nextParts(
  rest: readonly string[],
  at: number,
  used: number,
): Generator<[part: string, count: number]> {
  for (let count = 1; count <= rest.length; count += 1) {
    const text = rest.slice(0, count).join("/");
    // An escaped slash has three characters.
    if (count > 1 && used + text.length + 2 * (count - 1) > LOG_NAME_LENGTH_MAX) return;
    const ids = count === 1 ? [text, ...idsOfPart(text, at)] : [text];
    const spelled = ids.flatMap((id) => idSpellings.map((spelling) => id && spellId(id, at, spelling)));
    for (const part of new Set(count === 1 ? [text, ...spelled] : spelled)) yield [part, count];
  }
}

/** The first log of the shard whose name is `from`, or sorts after it. */
async function firstLogFrom(shard: RequestContext, from: string): Promise<string | undefined> {
  // A listing begins after a name. Names are printable ASCII, so none sorts between this text and `from`.
  const after = from.slice(0, -1) + String.fromCharCode(from.charCodeAt(from.length - 1) - 1, 0x7f);
  const { result } = await queryShard(
    shard,
    { kind: "names", prefix: "", after, limit: 1 },
    linearizableRead,
  );
  return result.names[0];
}

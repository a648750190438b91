/**
 * Whether a log's name matches a pattern (Durable Streams §6.2). `*` matches one segment, `**` matches zero
 * or more, and any other segment matches itself.
 *
 * After a mismatch, only the most recent `**` is extended. It can absorb any segments that an earlier `**`
 * could, so no match is missed. This keeps a pattern with many wildcards from taking exponential time.
 */
export function matchesGlob(pattern: string, path: string): boolean {
  const wanted = pattern.split("/");
  const segments = path.split("/");
  let position = 0;
  // The most recent `**` in the pattern, and where its match ends in the path.
  let globstar = -1;
  let globstarEnd = 0;
  for (let at = 0; at < segments.length; ) {
    if (wanted[position] === "**") {
      globstar = position++;
      globstarEnd = at;
    } else if (wanted[position] === "*" || wanted[position] === segments[at]) {
      position += 1;
      at += 1;
    } else if (globstar === -1) return false;
    else {
      position = globstar + 1;
      at = ++globstarEnd;
    }
  }
  return wanted.slice(position).every((segment) => segment === "**");
}

/**
 * Whether some path matches all of the patterns `inside`, and none of those `outside`.
 *
 * This runs the patterns side by side as automata (the subset construction). A pattern's state is the set of
 * its segments that could come next. Segments that no pattern names all behave alike, so "" stands for them.
 */
export function somePathMatches(inside: readonly string[], outside: readonly string[]): boolean {
  const patterns = [...inside, ...outside].map((pattern) => pattern.split("/"));
  const alphabet = new Set(["", ...patterns.flat().filter((segment) => !isWild(segment))]);
  const first = patterns.map((wanted) => ({ wanted, positions: pastGlobstars(wanted, [0]) }));
  const reached = new Map<string, readonly MatchState[]>([["", first]]);
  for (const states of reached.values())
    for (const segment of alphabet) {
      const next = states.map((state) => afterSegment(state, segment));
      const matches = next.map(({ wanted, positions }) => positions.includes(wanted.length));
      if (matches.every((isMatch, at) => isMatch === at < inside.length)) return true;

      const mayStillMatch = next.slice(0, inside.length).every(({ positions }) => positions.length > 0);
      if (mayStillMatch) reached.set(next.map(({ positions }) => positions).join(" "), next);
    }
  return false;
}

interface MatchState {
  readonly wanted: readonly string[];
  readonly positions: readonly number[];
}

function afterSegment({ wanted, positions }: MatchState, segment: string): MatchState {
  const moved = positions.flatMap((at) => {
    if (wanted[at] === "**") return at;
    return wanted[at] === "*" || wanted[at] === segment ? at + 1 : [];
  });
  return { wanted, positions: pastGlobstars(wanted, moved) };
}

/** Adds the position after each `**`, which may match nothing. */
function pastGlobstars(wanted: readonly string[], positions: readonly number[]): readonly number[] {
  const all = new Set(positions);
  for (const at of all) if (wanted[at] === "**") all.add(at + 1);
  return [...all].sort((a, b) => a - b);
}

/** The prefix of all matching paths. */
export function literalPrefix(pattern: string): string {
  const segments = pattern.split("/");
  const wild = segments.findIndex(isWild);
  if (wild === -1) return pattern;
  const literal = segments.slice(0, wild).join("/");
  // `a/**` also matches `a` itself, so its prefix has no trailing slash.
  return segments[wild] === "*" && wild > 0 ? `${literal}/` : literal;
}

/** The prefix of all paths that match any of the patterns. */
export function commonPrefix(patterns: readonly string[]): string {
  const prefixes = patterns.map(literalPrefix);
  let common = prefixes[0] ?? "";
  for (const prefix of prefixes) while (!prefix.startsWith(common)) common = common.slice(0, -1);
  return common;
}

/** A matching path up to the first wildcard: `t/acme` for `t/acme/orders/7`, if the wildcard follows `t`. */
export function tenantOf(pattern: string, path: string): string {
  return path.split("/", pattern.split("/").findIndex(isWild) + 1).join("/");
}

/** Whether a segment of a pattern is a wildcard. */
function isWild(segment: string): boolean {
  return segment === "*" || segment === "**";
}

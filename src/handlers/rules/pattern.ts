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

/** Whether some path matches both patterns. */
export function overlaps(one: string, other: string): boolean {
  const left = one.split("/");
  const right = other.split("/");
  const tried = new Set<string>();
  const restsOverlap = (l: number, r: number): boolean => {
    if (l > left.length || r > right.length || tried.has(`${l} ${r}`)) return false;
    if (l === left.length && r === right.length) return true;
    tried.add(`${l} ${r}`);
    // A `**` either ends here, or absorbs the other pattern's segment.
    if (left[l] === "**" || right[r] === "**") return restsOverlap(l + 1, r) || restsOverlap(l, r + 1);
    return (left[l] === right[r] || left[l] === "*" || right[r] === "*") && restsOverlap(l + 1, r + 1);
  };
  return restsOverlap(0, 0);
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

/** A matching path up to the first wildcard: `t/acme` for `t/acme/orders/7`, if the wildcard follows `t`. */
export function tenantOf(pattern: string, path: string): string {
  return path.split("/", pattern.split("/").findIndex(isWild) + 1).join("/");
}

/** Whether a segment of a pattern is a wildcard. */
function isWild(segment: string): boolean {
  return segment === "*" || segment === "**";
}

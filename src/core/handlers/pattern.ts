/**
 * Whether a stream's path matches a pattern (Durable Streams §6.2): `*` is one segment, `**` zero or more,
 * and any other segment matches itself. After a mismatch only the last `**` takes one more segment, so no
 * pattern takes long.
 */
export function matchesGlob(pattern: string, path: string): boolean {
  const wanted = pattern.split("/");
  const segments = path.split("/");
  let [position, skip, skippedTo] = [0, -1, 0];
  for (let at = 0; at < segments.length; ) {
    if (wanted[position] === "**") {
      skip = position++;
      skippedTo = at;
    } else if (wanted[position] === "*" || wanted[position] === segments[at]) {
      position += 1;
      at += 1;
    } else if (skip === -1) return false;
    else {
      position = skip + 1;
      at = ++skippedTo;
    }
  }
  return wanted.slice(position).every((segment) => segment === "**");
}

/** The prefix of all matching paths. */
export function literalPrefix(pattern: string): string {
  const segments = pattern.split("/");
  const wild = segments.findIndex(isWild);
  if (wild === -1) return pattern;
  const literal = segments.slice(0, wild).join("/");
  return segments[wild] === "*" && wild > 0 ? `${literal}/` : literal;
}

/** Whether a segment of a pattern is a wildcard. */
function isWild(segment: string): boolean {
  return segment === "*" || segment === "**";
}

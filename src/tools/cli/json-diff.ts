/**
 * The differences between two JSON values, as lines such as `- .seats[2]: "anna"` and `+ .seats[2]: null`.
 * Equal parts are left out, so one change in a large value is easy to see.
 */
export function jsonDiff(before: unknown, after: unknown, path = ""): readonly string[] {
  if (before === after) return [];
  if (!isContainer(before) || !isContainer(after) || Array.isArray(before) !== Array.isArray(after))
    return [...line("-", path, before), ...line("+", path, after)];
  const old = partsOf(before);
  const next = partsOf(after);
  const steps = new Set([...old.keys(), ...next.keys()]);
  return [...steps].flatMap((step) => jsonDiff(old.get(step), next.get(step), path + step));
}

const isContainer = (value: unknown): value is object => typeof value === "object" && value !== null;

const line = (sign: string, path: string, value: unknown): readonly string[] =>
  value === undefined ? [] : [`${sign} ${path}: ${JSON.stringify(value)}`];

/** The items or fields of a value, by their step in a path as `jq` writes it. */
function partsOf(container: object): ReadonlyMap<string, unknown> {
  const stepTo = (key: string): string =>
    Array.isArray(container) ? `[${key}]` : `.${/^[a-z_]\w*$/i.test(key) ? key : JSON.stringify(key)}`;
  return new Map(Object.entries(container).map(([key, part]) => [stepTo(key), part]));
}

/** Decides where one page ends and the next begins. A checkpoint pays for each page that it changes. */

import { itemBytes, MapPage, type PageItem } from "./page.ts";

/** A page that shrinks below this share of the largest size joins its neighbor. */
export const SMALL_PAGE_FRACTION = 0.25;

/** Cuts the items of a range into pages of at most `bytesMax`. A larger value gets a page of its own. */
export function paginate(
  from: string,
  until: string,
  items: readonly PageItem[],
  bytesMax: number,
): MapPage[] {
  const pages: MapPage[] = [];
  let restBytes = items.reduce((sum, item) => sum + itemBytes(item), 0);
  let first = 0;
  while (restBytes > bytesMax && first < items.length - 1) {
    const next = bestCut(items, first, restBytes, bytesMax);
    const start = pages.at(-1)?.until ?? from;
    const page = MapPage.of(start, separatorAt(items, next), items.slice(first, next));
    pages.push(page);
    restBytes -= page.bytes;
    first = next;
  }

  const lastStart = pages.at(-1)?.until ?? from;
  return [...pages, MapPage.of(lastStart, until, items.slice(first))];
}

/** Where the page that begins at `first` should end: at the best separator that leaves neither side small. */
function bestCut(items: readonly PageItem[], first: number, restBytes: number, bytesMax: number): number {
  let best = { at: first + 1, cost: Infinity };
  let bytes = 0;
  for (let at = first + 1; at < items.length; at += 1) {
    const item = items[at - 1];
    bytes += item ? itemBytes(item) : 0;
    if (bytes > bytesMax) break;

    const isBalanced = Math.min(bytes, restBytes - bytes) >= SMALL_PAGE_FRACTION * bytesMax;
    const cost = isBalanced ? costOfCut(separatorAt(items, at)) : Infinity;
    if (cost <= best.cost) best = { at, cost };
  }
  return best.at;
}

/**
 * Rates a cut at a separator. Lower is better.
 *
 * Keys are paths, and those under the same two names change together, such as a log's under `l/13/`. So a cut
 * between two such groups is best, at a short separator (Bayer and Unterauer, "Prefix B-trees", 1977).
 *
 * Inside a group it is the other way round. The shortest separators there lie between its families, such as
 * a log's newest batch and its tail. With a cut there, each append would change two pages from then on.
 */
function costOfCut(separator: string): number {
  const isInsideGroup = separator.indexOf("/") !== separator.lastIndexOf("/");
  return isInsideGroup ? Number.MAX_SAFE_INTEGER - separator.length : separator.length;
}

/** The shortest prefix of a key that sorts after the key before it. */
function separatorAt(items: readonly PageItem[], at: number): string {
  const before = items[at - 1]?.[0] ?? "";
  const key = items[at]?.[0] ?? "";

  let shared = 0;
  while (shared < before.length && before.charCodeAt(shared) === key.charCodeAt(shared)) shared += 1;
  return key.slice(0, shared + 1);
}

import type { Context } from "hono";
import { accepts } from "hono/accepts";
import { Problem } from "./problem.ts";

/** The media types in which records can be read. */
export const mediaTypes = {
  json: "application/json",
  ndjson: "application/x-ndjson",
  raw: "application/octet-stream",
  framed: "application/vnd.timberline.records",
  events: "text/event-stream",
} as const;

export type ReadFormat = keyof typeof mediaTypes;

export type PageFormat = Exclude<ReadFormat, "events">;

/** A media range of `Accept`. */
interface Wish {
  readonly type: string;
  readonly q: number;
}

const formats = Object.keys(mediaTypes) as ReadFormat[];

/** The longest media type that a log can have, characters. */
export const MEDIA_TYPE_LENGTH_MAX = 255;

/** A media type without parameters (RFC 9110 §8.3.1): two tokens. */
export const mediaTypePattern = /^[!#$%&'*+.^_`|~0-9A-Za-z-]+\/[!#$%&'*+.^_`|~0-9A-Za-z-]+$/;

/** Whether a log can have `essence` as its media type. Parameters are not allowed. */
export function isMediaType(essence: string): boolean {
  return essence.length <= MEDIA_TYPE_LENGTH_MAX && mediaTypePattern.test(essence);
}

/** A media type without its parameters, in lower case, and its charset, if it names one. */
export function parseMediaType(header: string | null): {
  readonly essence: string;
  readonly charset: string | null;
} {
  const [essence = "", ...parameters] = (header ?? "").toLowerCase().split(";");
  const charset = parameters
    .map((parameter) => /^\s*charset\s*=\s*"?([^\s"]+)"?\s*$/.exec(parameter)?.[1])
    .find(Boolean);
  return { essence: essence.trim(), charset: charset ?? null };
}

/** The format that `Accept` prefers (RFC 9110 §12.5.1); JSON if it has no preference. Throws `not-acceptable`. */
export function negotiate(c: Context): ReadFormat {
  const format = preferred(c);
  if (format !== undefined) return format;
  const available = Object.values(mediaTypes);
  throw new Problem("not-acceptable", `Records are given as ${available.join(", ")}.`, {
    members: { available },
  });
}

/** Whether `Accept` prefers an event stream. */
export function prefersEvents(c: Context): boolean {
  return preferred(c) === "events";
}

/** The format that the last `Accept` prefers. The next request usually has the same header. */
let last: { readonly accept: string; readonly format: ReadFormat | undefined } | null = null;

function preferred(c: Context): ReadFormat | undefined {
  const accept = c.req.header("Accept") ?? "";
  if (last?.accept !== accept) last = { accept, format: formatFor(c) };
  return last.format;
}

function formatFor(c: Context): ReadFormat | undefined {
  const chosen = accepts(c, { header: "Accept", supports: formats, default: "json", match: best });
  return formats.find((candidate) => candidate === chosen);
}

/** The first format with the highest weight. Empty: no format is accepted. */
function best(wishes: readonly Wish[]): string {
  const weights = formats.map((format) => quality(mediaTypes[format], wishes));
  const top = Math.max(...weights);
  return top > 0 ? (formats[weights.indexOf(top)] ?? "") : "";
}

/** The weight of a type comes from the most specific range that matches. */
function quality(type: string, wishes: readonly Wish[]): number {
  const [main] = type.split("/");
  // An event stream never ends, so a client must ask for it by name.
  const ranges = type === mediaTypes.events ? [type] : [type, `${main}/*`, "*/*"];
  const match = ranges.map((range) => wishes.find((wish) => wish.type.toLowerCase() === range)).find(Boolean);
  return match?.q ?? 0;
}

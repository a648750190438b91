import type { Context } from "hono";
import { accepts } from "hono/accepts";
import { mediaTypes, type ReadFormat } from "../../protocol/http/media-type.ts";
import { ProblemError } from "../../protocol/http/problem.ts";

/** A media range of `Accept`. */
interface MediaRange {
  readonly type: string;
  readonly q: number;
}

const formats = Object.keys(mediaTypes) as ReadFormat[];

/**
 * The format that `Accept` prefers (RFC 9110 §12.5.1); JSON if it has no preference. Throws `not-acceptable`.
 */
export function negotiate(c: Context): ReadFormat {
  const format = preferred(c);
  if (format !== undefined) return format;
  const available = Object.values(mediaTypes);
  throw new ProblemError("not-acceptable", `Records are available as ${available.join(", ")}.`, {
    members: { available },
  });
}

/** Whether `Accept` prefers an event stream. */
export function prefersEvents(c: Context): boolean {
  return preferred(c) === "events";
}

/** Caches the result for the last `Accept` header, because the next request usually has the same one. */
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

/** The first format with the highest weight. Empty if no format is accepted. */
function best(accepted: readonly MediaRange[]): string {
  const weights = formats.map((format) => quality(mediaTypes[format], accepted));
  const top = Math.max(...weights);
  return top > 0 ? (formats[weights.indexOf(top)] ?? "") : "";
}

/** The weight of a type comes from the most specific range that matches. */
function quality(type: string, accepted: readonly MediaRange[]): number {
  const [main] = type.split("/");
  // An event stream never ends, so a client must ask for it by name.
  const ranges = type === mediaTypes.events ? [type] : [type, `${main}/*`, "*/*"];
  const match = ranges.map((range) => accepted.find((one) => one.type.toLowerCase() === range)).find(Boolean);
  return match?.q ?? 0;
}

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

/** The longest media type that a log can have, in characters. */
export const MEDIA_TYPE_LENGTH_MAX = 255;

/** A media type without parameters (RFC 9110 §8.3.1): two tokens. */
export const mediaTypePattern = /^[!#$%&'*+.^_`|~0-9A-Za-z-]+\/[!#$%&'*+.^_`|~0-9A-Za-z-]+$/;

/** Whether a log can have `essence` as its media type. Parameters are not allowed. */
export function isMediaType(essence: string): boolean {
  return essence.length <= MEDIA_TYPE_LENGTH_MAX && mediaTypePattern.test(essence);
}

/** Splits a `Content-Type` into its essence (the lower-case type without parameters) and its charset. */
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

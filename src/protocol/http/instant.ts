/** A date, a time and its offset (RFC 3339). Seconds may be missing. */
const dateTime =
  /^(\d{4}-\d{2}-\d{2})T([01]\d|2[0-3]):[0-5]\d(:[0-5]\d(\.\d+)?)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$/;

/**
 * Parses a time into ms since the epoch. The text is either that number, or a date and time with an offset,
 * such as `2026-01-31T08:00:00+01:00`. Returns null for any other text, and for times before 1970.
 */
export function parseInstant(text: string): number | null {
  const ms = /^(0|[1-9][0-9]*)$/.test(text) ? Number(text) : dateTimeOf(text);
  return Number.isSafeInteger(ms) && ms >= 0 ? ms : null;
}

function dateTimeOf(text: string): number {
  const [, date = ""] = dateTime.exec(text) ?? [];
  // `Date.parse` reads 31 February as a day in March.
  const isDay = new Date(date).getUTCDate() === Number(date.slice(-2));
  return isDay ? Date.parse(text) : Number.NaN;
}

/**
 * Whether a time that should be in ms since the epoch is probably in seconds. As seconds, these numbers are
 * the years 2001 to 5138. As ms they end in 1973, so "from an hour ago" would silently mean every record.
 */
export const looksLikeSeconds = (time: number): boolean => time >= 1e9 && time <= 1e11;

/** What to say about such a time, after its name. */
export const LOOKS_LIKE_SECONDS = "looks like seconds, but must be in milliseconds since 1970";

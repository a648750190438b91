/** Formats numbers, times and names for display. */

const units = ["bytes", "KiB", "MiB", "GiB"];

export function formatBytes(bytes: number): string {
  const power = Math.min(units.length - 1, Math.floor(Math.log2(Math.max(1, bytes)) / 10));
  return `${power === 0 ? bytes : (bytes / 1024 ** power).toFixed(1)} ${units[power]}`;
}

/** The units of a time span: name, length in ms, and short name. */
export const timeUnits = [
  ["day", 86_400_000, "d"],
  ["hour", 3_600_000, "h"],
  ["minute", 60_000, "min"],
  ["second", 1_000, "s"],
] as const;

/** A duration rounded to its largest unit: `2 h`. */
export function formatDuration(ms: number): string {
  const [, unitMs, unit] = timeUnits.find(([, length]) => ms >= length) ?? ["", 1, "ms"];
  return `${Math.round(ms / unitMs)} ${unit}`;
}

/** The largest unit that divides a time span without a remainder. */
export function largestExactUnit(ms: number): (typeof timeUnits)[number] {
  return timeUnits.find(([, unitMs]) => ms % unitMs === 0) ?? timeUnits[3];
}

/** A duration without rounding: `36 hours`. */
export function formatExactDuration(ms: number): string {
  const [name, unitMs] = largestExactUnit(ms);
  return formatCount(ms / unitMs, name);
}

/** A timestamp in milliseconds, relative to now: `in 5 min`, `2 h ago`. */
export function relativeTime(at: number): string {
  const ms = at - Date.now();
  return ms > 0 ? `in ${formatDuration(ms)}` : `${formatDuration(-ms)} ago`;
}

/** A timestamp in milliseconds, as an ISO date followed by the relative time. */
export function formatTime(at: number): string {
  return `${new Date(at).toISOString().replace(/\.\d+Z$/, "Z")} (${relativeTime(at)})`;
}

/** A measured value, with few digits: `1.5`, `2,000`. */
export function formatRounded(value: number): string {
  return value.toLocaleString("en", { maximumFractionDigits: value < 10 ? 1 : 0 });
}

/** `1 record`, `2,000 records`. */
export function formatCount(number: number, what: string): string {
  return `${number.toLocaleString("en")} ${what}${number === 1 ? "" : "s"}`;
}

export const formatPercent = (share: number): string => `${Math.round(share * 100)} %`;

/** `shard 8`, `shards 4 and 8`. */
export const formatList = (what: string, names: readonly string[]): string =>
  `${what}${names.length === 1 ? "" : "s"} ${new Intl.ListFormat("en").format(names)}`;

/** `2 (weur)`. */
export const nodeName = ({ id, region }: { id: number; region: string }): string => `${id} (${region})`;

/**
 * Makes untrusted text safe to display. A writer could put a terminal escape sequence or a bidirectional
 * override into a record, and so hide or fake what an operator sees. ESC, for example, becomes `^[`.
 */
export function sanitizeText(text: string): string {
  return text.replace(/[\p{Cc}\p{Bidi_C}]/gu, symbolOf);
}

/** Like `sanitizeText`, but keeps tabs and line breaks. */
export function sanitizeLines(text: string): string {
  return text.replace(/(?!\t|\r?\n)[\p{Cc}\p{Bidi_C}]/gu, symbolOf);
}

/**
 * The visible form of a control character. JSON stays valid: it never has the first 32 characters unescaped,
 * and all others become `\uXXXX`.
 */
function symbolOf(character: string): string {
  const code = character.charCodeAt(0);
  return code < 0x20 ? `^${String.fromCharCode(code + 0x40)}` : `\\u${code.toString(16).padStart(4, "0")}`;
}

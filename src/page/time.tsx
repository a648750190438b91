import { distance } from "../wording/text.ts";

/** A time, ms since the epoch, as its distance from now; the time itself is its title. */
export function Time({ at }: { readonly at: number }) {
  const date = new Date(at);
  return (
    <time dateTime={date.toISOString()} title={date.toLocaleString()}>
      {Math.abs(at - Date.now()) < 1_000 ? "now" : distance(at)}
    </time>
  );
}

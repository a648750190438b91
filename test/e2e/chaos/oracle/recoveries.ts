import type { Read } from "../history.ts";

type Timed = Pick<Read, "beganMs" | "endedMs">;

/** How long after each fault the first linearizable read was served that began after it, in milliseconds. */
export function recoveries(struckMs: readonly number[], reads: readonly Timed[]): readonly number[] {
  return struckMs.flatMap((at) => {
    const ends = reads.filter(({ beganMs }) => beganMs >= at).map(({ endedMs }) => endedMs - at);
    return ends.length === 0 ? [] : [Math.min(...ends)];
  });
}

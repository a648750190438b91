import { expect } from "vitest";
import { appendText } from "../../support/cluster/requests.ts";

/** Appends one record after another, each at its place; gives how many. */
export async function writeUntil(signal: AbortSignal, url: string, log: string): Promise<number> {
  for (let seq = 0; ; seq += 1) {
    if (signal.aborted) return seq;
    const { start } = await appendText(url, log, `record ${seq}`, { id: "writer", seq });
    expect(start).toBe(seq);
  }
}

import { readFile } from "node:fs/promises";

/** A clock tick of /proc, µs. */
const tickUs = 10_000;

/**
 * The processor time that processes have used together, µs: fields 14 and 15 of `stat`, user and system time.
 */
export async function processorUs(pids: readonly number[]): Promise<number> {
  const ticks = await Promise.all(pids.map(ticksOf));
  return ticks.reduce((sum, each) => sum + each, 0) * tickUs;
}

async function ticksOf(pid: number): Promise<number> {
  const stat = await readFile(`/proc/${pid}/stat`, "utf8");
  // The second field, the name, may have blanks.
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  return Number(fields[11]) + Number(fields[12]);
}

import { readFileSync } from "node:fs";
import type { History } from "./history.ts";
import { judge } from "./oracle/judge.ts";

/** The history of a run as JSON, which `judgeFile` reads. */
export const historyToJson = ({ logs, ...rest }: History): string =>
  JSON.stringify({ logs: [...logs], ...rest });

/** Checks a history that was kept in a file. Returns the findings. */
export function judgeFile(file: string): readonly string[] {
  const { logs, ...rest } = JSON.parse(readFileSync(file, "utf8"));
  return judge({ logs: new Map(logs), ...rest });
}

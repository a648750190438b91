/** Histories of logs with a dead letter. A retry must reach that log, and no later one of its name. */

import { logPath, type User } from "./user.ts";

/** The amount of the order that fails. All others add up to less. */
export const FAILED = 100;

/** Only a new log continues the positions of its name. A copy is also as old as its source. */
type Beginning = "new" | "fork" | "copy";

export type History =
  | { readonly first: Beginning; readonly replaced: "never" }
  /** The log is deleted before or after the upgrade, and the next one takes its name. */
  | { readonly first: Beginning; readonly replaced: "before" | "after"; readonly next: Beginning };

const successions = [
  ["new", "new"],
  ["new", "copy"],
  ["fork", "fork"],
  ["copy", "copy"],
] as const;

export const histories: readonly History[] = [
  ...(["new", "fork", "copy"] as const).map((first) => ({ first, replaced: "never" as const })),
  ...(["before", "after"] as const).flatMap((replaced) =>
    successions.map(([first, next]) => ({ first, replaced, next })),
  ),
];

export const accountsOf = (prefix: string) => ({
  source: `${prefix}/accounts/source`,
  of: (history: History): string => `${prefix}/accounts/${Object.values(history).join("-")}`,
});

/** The log from which forks and copies begin, and a backup that has it. */
interface Origins {
  readonly source: string;
  readonly backup: string;
}

export async function beginLog(
  user: User,
  log: string,
  beginning: Beginning,
  origins: Origins,
): Promise<void> {
  const { source, backup } = origins;
  if (beginning === "copy") await user.run("restore", backup, "--log", source, "--as", log, "--yes");
  else await user.put(logPath(log), beginning === "fork" ? { fork: { source } } : {});
}

/** Deletes the logs that are replaced at this time, and begins the next ones. */
export async function replaceLogs(user: User, prefix: string, when: "before" | "after"): Promise<void> {
  const accounts = accountsOf(prefix);
  // An older command line does not restore one backup to the same name twice.
  const origins = { source: accounts.source, backup: await user.backUp() };
  for (const history of histories) {
    if (history.replaced !== when) continue;
    const log = accounts.of(history);
    await user.delete(logPath(log));
    await beginLog(user, log, history.next, origins);
    await user.order(log, { add: 4 }, { add: 8 });
  }
}

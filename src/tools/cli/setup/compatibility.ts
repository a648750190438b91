import { CF_CONFIG } from "./cf/source.ts";
import { missingValueIssue, type SetupIssue } from "./draft.ts";
import type { Environment } from "./environment.ts";

/** The oldest compatibility date that Timberline has been tested with. */
const OLDEST_DATE = "2025-04-01";

/** From this date on, a Worker has `ctx.exports`, and can tell whether a binding leads to its own objects. */
const EXPORTS_DATE = "2025-11-17";

const UNGUARDED = `Without ctx.exports, nothing stops a Preview from using production's cluster.
Set compatibility_date to "${EXPORTS_DATE}" or later, and don't set the flag disable_ctx_exports.`;

/** The flags that Timberline needs (decision 37). If an application sets the opposite, it gets a warning. */
const flags = [
  {
    flag: "enable_request_signal",
    opposite: "disable_request_signal",
    risk: "a read keeps waiting after its client has gone",
  },
  {
    flag: "no_web_socket_compression",
    opposite: "web_socket_compression",
    risk: "a hostile client's small frame can unpack to a large message",
  },
];

export function* compatibilityIssues({ file, path, own, settings }: Environment): Generator<SetupIssue> {
  const { compatibility_date: date = "", compatibility_flags: present = [] } = settings;
  const hasExports =
    date < EXPORTS_DATE ? present.includes("enable_ctx_exports") : !present.includes("disable_ctx_exports");
  // A new date can change how the application behaves, so that is left to its author.
  if (date < OLDEST_DATE) yield { file, text: `Set compatibility_date to "${OLDEST_DATE}" or later.` };
  else if (file === CF_CONFIG && !hasExports) yield { file, isWarning: true, text: UNGUARDED };

  const missing: string[] = [];
  for (const { flag, opposite, risk } of flags) {
    if (present.includes(opposite))
      yield { file, isWarning: true, text: `With the flag ${opposite}, ${risk}.` };
    else if (!present.includes(flag)) missing.push(flag);
  }
  const list = [...path, "compatibility_flags"];
  if (own.compatibility_flags !== undefined) {
    for (const value of missing)
      yield missingValueIssue(file, "A compatibility flag is missing.", { path: list, value, isItem: true });
  } else if (missing.length > 0) {
    // An environment's list replaces the inherited one.
    yield missingValueIssue(file, "A compatibility flag is missing.", {
      path: list,
      value: [...present, ...missing],
    });
  }
}

import { missingValueIssue, type SetupIssue } from "./draft.ts";
import type { Environment } from "./environment.ts";

/** Workers Logs includes invocation logs by default. A project that sets them explicitly keeps its choice. */
export function* observabilityIssues({ file, path, own }: Environment): Generator<SetupIssue> {
  const { enabled, logs } = own.observability ?? {};
  if (!(logs?.enabled ?? enabled) || logs?.invocation_logs !== undefined) return;
  const risk = "Invocation logs record every call between nodes as a billable event, and can contain tokens.";
  const addition = { path: [...path, "observability", "logs", "invocation_logs"], value: false };
  yield { ...missingValueIssue(file, risk, addition), isWarning: true };
}

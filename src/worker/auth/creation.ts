// What the action `create` allows in a PUT, in both APIs (decision 88). Anything more needs `admin`.

import type { CreatedOutcome } from "../../log/outcome.ts";
import type { CreateCommand } from "../../log/types.ts";
import { allows, type Grant } from "../../protocol/auth/grant.ts";
import { ProblemError } from "../../protocol/http/problem.ts";
import { executeCommand, type RequestContext } from "../../routing/context.ts";
import { refusalProblem } from "../../routing/refusal.ts";

/**
 * Runs a creation, which only brings a deleted log back with `admin`. The leader checks that, because the log
 * could be deleted between our own check and the command. Throws `forbidden`, and as `executeCommand`.
 */
export function executeCreation(
  ctx: RequestContext,
  grant: Grant,
  command: CreateCommand,
  explain: typeof refusalProblem = refusalProblem,
): Promise<CreatedOutcome> {
  if (allows(grant, "admin", command.name)) return executeCommand(ctx, command, explain);
  return executeCommand(ctx, { ...command, onlyFirst: true }, (refusal, name) =>
    refusal.reason === "log-not-found"
      ? new ProblemError(
          "forbidden",
          `The log ${name} was deleted or has expired. Recreating it needs "admin".`,
        )
      : explain(refusal, name),
  );
}

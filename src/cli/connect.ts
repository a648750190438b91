import type { Command } from "commander";
import type { ClusterStatus } from "../client/cluster-status.ts";
import { Connection } from "../client/connection.ts";
import { isProblem, type Problem } from "../client/errors.ts";
import type { Attempt } from "../client/options.ts";
import { Timberline } from "../client/timberline.ts";
import { healthOf, lacksMajority } from "../wording/health.ts";
import { sentenceOf } from "./failure.ts";
import type { GlobalOptions } from "./global-options.ts";
import { say } from "./output.ts";
import { type Target, targetOf } from "./target.ts";

/** What a command speaks to its cluster with. */
export interface Client {
  readonly target: Target;
  readonly timberline: Timberline;
  /** For records, whose text is to stay as it is. */
  readonly connection: Connection;
  /** For what is below `clusters/NAME`, whichever cluster it is. */
  readonly main: Connection;
}

/** The cluster that the options, the environment or the context name. No request is sent. */
export function connect(command: Command): Client {
  const target = targetOf(command.optsWithGlobals<GlobalOptions>());
  // Asks once, and says nothing itself.
  const observer = new Timberline({ ...target, retryForMs: 0 }).cluster();
  const options = { ...target, onAttempt: tellTrouble(() => observer.status()) };
  return {
    target,
    timberline: new Timberline(options),
    connection: new Connection(options),
    main: new Connection({ ...options, cluster: "main" }),
  };
}

/** Problems that pass, so that the client tries again. */
const passing: readonly Problem["kind"][] = [
  "unreachable",
  "unexpected-answer",
  "no-leader",
  "busy",
  "archive-unavailable",
  "members-silent",
  "upgrade-under-way",
  "timeout",
  "outcome-unknown",
  "too-many-requests",
  "too-many-readers",
];

/**
 * Says once that there is no answer, or no leader, until there is one again. Only the next attempt shows that there was one:
 * a write that may have happened is not always sent again. If too few nodes answer, it says so after the first attempt.
 */
function tellTrouble(look: () => Promise<ClusterStatus>): (attempt: Attempt) => void {
  let isTold = false;
  let before: unknown;
  let limited = 0;
  const explain = async (): Promise<void> => {
    const status = await look().catch(() => null);
    const isOver = before === undefined;
    if (status === null || isOver || isTold || !lacksMajority(status)) return;
    say(`${healthOf(status).text} Trying again.`);
    isTold = true;
  };
  return ({ error, attempt }) => {
    const repeated = attempt === 1 ? undefined : before;
    // A command ends at a limit of the account. Only a tail or a consumer goes on, with new requests.
    limited = isProblem(error, "account-limit") ? limited + 1 : 0;
    if (limited === 2) say(`${sentenceOf(error)} Trying again.`);
    before = error;
    if (attempt === 1 && isProblem(error, "no-leader", "timeout")) void explain();
    if (attempt === 1) return;
    const isPassing = isProblem(error, ...passing);
    if (isPassing && !isTold && isProblem(repeated, ...passing))
      say(`${repeated.problem.detail} Trying again.`);
    isTold = isPassing;
  };
}

/** The verdicts on handlers. */
import type { HandlerSummary } from "../../client/handler-status.ts";
import { heldBackText, overdueTimerText, STRANDED_TEXT, slowLogText } from "../handlers.ts";
import { formatCount, formatDuration } from "../text.ts";
import type { VerdictDraft } from "./kinds.ts";

/** A handler gets a warning once a record has waited this long for it. */
const LAG_AGE_MAX_MS = 60_000;

/** Work that has waited this long needs an operator. By default, retries go on for three times as long. */
const STUCK_MS = 300_000;

const see = (what: string, name: string): string => `See ${what}: \`timberline handlers get ${name}\`.`;

/** The `text` of a check's verdict is the rest of a sentence that starts with the handler. */
type Check = (handler: HandlerSummary) => VerdictDraft | false;

/** The checks of a handler, most severe first. Lag is ignored while a handler is paused. */
const checks: readonly Check[] = [
  ({ blockedBy }) =>
    blockedBy !== null && {
      kind: "handler-blocked",
      mustAct: true,
      text: "is blocked, and gets no records",
      advice: blockedBy,
    },
  (handler) => handler.heldBack?.refusesAppends === true && heldRetention(handler),
  ({ status }) =>
    status === "missing" && {
      kind: "handler-missing",
      text: "is missing from the code of a shard's leader",
      advice: "Wait for the deployment to end, or declare it in the Worker that exports the objects.",
    },
  // Each rollout of a new version can cause this for a moment, so it alone needs no operator.
  ({ stranded }) => stranded !== null && { kind: "handler-blocked", text: STRANDED_TEXT, advice: stranded },
  ({ name, status, stoppedLogs, lastError }) =>
    stoppedLogs > 0 &&
    status !== "paused" && {
      kind: "handler-stopped",
      mustAct: true,
      log: lastError?.retryAt === null ? lastError.log : undefined,
      text: `has stopped in ${formatCount(stoppedLogs, "log")}`,
      advice: see("why", name),
    },
  ({ name, status, failingLogs, lastError, lagAgeMs }) =>
    failingLogs > 0 &&
    status !== "paused" && {
      kind: "handler-failing",
      mustAct: lagAgeMs > STUCK_MS,
      log: lastError?.retryAt ? lastError.log : undefined,
      text: `is failing in ${formatCount(failingLogs, "log")}, and keeps trying`,
      advice: see("why", name),
    },
  ({ name, status, lagAgeMs, slowLog }) =>
    status === "active" &&
    lagAgeMs > LAG_AGE_MAX_MS && {
      kind: "handler-behind",
      mustAct: lagAgeMs > STUCK_MS,
      log: slowLog?.name,
      text: `is ${formatDuration(lagAgeMs)} behind`,
      advice: slowLog ? `${slowLogText(slowLog)}.` : see("where", name),
    },
  (handler) => handler.heldBack?.refusesAppends === false && heldRetention(handler),
  // A burst can make timers late. Causes that need an operator have their own verdicts.
  ({ overdueTimer }) =>
    overdueTimer !== null && {
      kind: "timers-overdue",
      log: overdueTimer.log,
      text: overdueTimerText(overdueTimer),
      advice: `Check that ${overdueTimer.target} takes appends. If a clock was ahead, set the timer again.`,
    },
  // These can wait. Otherwise one customer's garbage would keep the uptime monitor red, and hide an outage.
  ({ name, deadLetters }) =>
    deadLetters > 0 && {
      kind: "dead-letters",
      text: `has ${formatCount(deadLetters, "dead letter")} to retry or dismiss`,
      advice: `See them: \`timberline handlers dead-letters ${name}\`.`,
    },
];

/** What makes a handler release records, if it never will by itself. */
function releaseAdvice({ name, status }: HandlerSummary): string | null {
  if (status === "paused") return `Resume it: \`timberline handlers resume ${name}\`.`;
  return status === "removed"
    ? `Deploy it again, or delete its data: \`timberline handlers rm ${name}\`.`
    : null;
}

/** A running handler holds retention back in every burst. That only matters once a log refuses appends. */
function heldRetention(handler: HandlerSummary): VerdictDraft | false {
  const { name, status, heldBack } = handler;
  if (heldBack === null) return false;
  const held = { kind: "retention-held", mustAct: heldBack.refusesAppends, log: heldBack.log } as const;
  const advice = releaseAdvice(handler);
  if (advice !== null) return { ...held, text: `is ${status}, and ${heldBackText(heldBack)}`, advice };
  return heldBack.refusesAppends && { ...held, text: heldBackText(heldBack), advice: see("why", name) };
}

export function handlerVerdicts(handler: HandlerSummary): readonly VerdictDraft[] {
  const { name } = handler;
  const found = checks.flatMap((check) => check(handler) || []);
  return found.map((verdict) => ({
    ...verdict,
    handler: name,
    text: `The handler ${name} ${verdict.text}.`,
  }));
}

/** Sorts handlers by their most severe warning. Healthy ones come last. */
export function worstFirst<Handler extends HandlerSummary>(handlers: readonly Handler[]): readonly Handler[] {
  const unhealthy = checks.flatMap((check) => handlers.filter(check));
  return [...new Set([...unhealthy, ...handlers])];
}

import type { Handler } from "../../client/handler.ts";
import type { FailedCall, HandlerError, HandlerSummary } from "../../client/handler-status.ts";
import { errorSummary, heldBackText, slowLogText } from "../../wording/handlers.ts";
import { formatDuration, sanitizeLines } from "../../wording/text.ts";
import { renderBackticks } from "../cluster-state.tsx";
import { LogLink } from "../logs/names.tsx";
import { handlerHref, recordHref, useSession } from "../session.ts";
import { ChangeButton, type ConfirmedAction, Fact, ReaderCard, Time } from "../widgets.tsx";
import { replayAction, skipFailureAction } from "./replay.tsx";
import { StateAndTimers } from "./stored.tsx";

interface HandlerCardProps {
  readonly of: HandlerSummary;
  /** Set when the card is shown next to a log. A replay then only affects that log. */
  readonly log?: string;
  readonly onDone: () => void;
}

/** A handler's progress across all its logs, with the actions that an operator can take. */
export function HandlerCard({ of: summary, log, onDone }: HandlerCardProps) {
  const { name, pattern, status, lag, lagAgeMs, complete, lastError, deadLetters, timers, slowLog } = summary;
  const { blockedBy, stranded, heldBack } = summary;
  const { client, allows } = useSession();
  const href = handlerHref(name);
  const changes = changesOf[status].flatMap((change) => change(client.handler(name), summary, log) ?? []);
  return (
    <ReaderCard kind="Handler" name={name} state={status} href={href}>
      <dl class="facts">
        {pattern !== null && (
          <>
            <Fact name="Logs">{pattern}</Fact>
            <Fact name={log === undefined || log === pattern ? "Lag" : "Total lag"}>
              {`${complete ? "" : "≥ "}${lag.toLocaleString("en")}`}
            </Fact>
          </>
        )}
        {pattern !== null && <Fact name="Lag age">{formatDuration(lagAgeMs)}</Fact>}
        <Fact name="Dead letters">
          {deadLetters === 0 ? (
            "none"
          ) : (
            <a class="warning" href={href}>
              {deadLetters.toLocaleString("en")} open
            </a>
          )}
        </Fact>
        {timers > 0 && <Fact name="Timers">{timers.toLocaleString("en")}</Fact>}
      </dl>
      {slowLog && <p class="state">{slowLogText(slowLog)}.</p>}
      {status === "removed" && <p>It is no longer in the Worker's code.</p>}
      {blockedBy && <p class="notice bad">{renderBackticks(blockedBy)}</p>}
      {stranded && <p class="notice bad">{renderBackticks(stranded)}</p>}
      {heldBack && (
        <p class={heldBack.refusesAppends ? "notice bad" : undefined}>It {heldBackText(heldBack)}.</p>
      )}
      {lastError && <LastError of={lastError} />}
      {summary.lastFailedCall && <LastFailedCall of={summary.lastFailedCall} />}
      {(log !== undefined || timers > 0) && <StateAndTimers handler={name} log={log} />}
      {allows("admin") && changes.length > 0 && (
        <div class="row">
          {changes.map((change) => (
            <ChangeButton key={change.name} change={change} onDone={onDone} />
          ))}
        </div>
      )}
    </ReaderCard>
  );
}

function LastError({ of: { log, seq, at, retryAt, message } }: { readonly of: HandlerError }) {
  return (
    <div>
      <p class="state">
        <LogLink to={log} /> is blocked at{" "}
        <a href={recordHref(log, seq)}>record {seq.toLocaleString("en")}</a>, after a failure <Time at={at} />
        .{" "}
        {retryAt !== null && retryAt > Date.now() && (
          <>
            The next attempt is <Time at={retryAt} />.
          </>
        )}
      </p>
      <ErrorText of={message} />
    </div>
  );
}

function LastFailedCall({ of: { log, seq, at, message } }: { readonly of: FailedCall }) {
  return (
    <div>
      <p class="state">
        The last failed call was <a href={recordHref(log, seq)}>record {seq.toLocaleString("en")}</a> of{" "}
        <LogLink to={log} />, <Time at={at} />.
      </p>
      <ErrorText of={message} />
    </div>
  );
}

/** An error's first line, which opens to show its stack. */
export function ErrorText({ of: error }: { readonly of: string }) {
  const stack = error.split("\n").slice(1).join("\n");
  const summary = <code>{errorSummary(error)}</code>;
  if (stack === "") return summary;
  return (
    <details>
      <summary>{summary}</summary>
      <pre>{sanitizeLines(stack)}</pre>
    </details>
  );
}

const pause = (handler: Handler): ConfirmedAction => ({
  name: "Pause",
  says:
    `The handler ${handler.name} receives no records from any log until you resume it. ` +
    "Retention waits for it, and a log that keeps too much past its retention refuses appends.",
  run: () => handler.pause(),
});

const resume = (handler: Handler): ConfirmedAction => ({
  name: "Resume",
  says: `The handler ${handler.name} continues in all its logs. A record that failed is retried immediately.`,
  run: () => handler.resume(),
});

const retryNow = (handler: Handler): ConfirmedAction => ({ ...resume(handler), name: "Try now" });

const remove = (handler: Handler): ConfirmedAction => ({
  name: "Delete",
  says:
    `This deletes the positions, state, timers and dead letters of ${handler.name}. ` +
    "If you deploy it again, it starts as a new handler.",
  isFinal: true,
  run: () => handler.delete(),
});

type Change = (handler: Handler, summary: HandlerSummary, log: string | undefined) => ConfirmedAction | null;

const replayOrSkip: Change = (handler, { hasState, lastError }, log) => {
  if (!hasState) return replayAction(handler, log);
  return log === undefined || log === lastError?.log ? skipFailureAction(handler, lastError) : null;
};

const changesOf: Readonly<Record<HandlerSummary["status"], readonly Change[]>> = {
  active: [pause, replayOrSkip],
  failing: [pause, retryNow, replayOrSkip],
  stopped: [pause, resume, replayOrSkip],
  paused: [resume, replayOrSkip],
  blocked: [],
  missing: [],
  removed: [remove],
};

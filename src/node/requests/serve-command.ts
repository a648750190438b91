import { decide, isOvertaken } from "../../core/log/decide.ts";
import { canCoalesce, coalesce, groupsOf, partOf } from "../../core/log/decide-append.ts";
import { isHandlerStep } from "../../core/log/decide-restore.ts";
import type { Proposal } from "../../core/log/decision.ts";
import { batchOf, encodeLogEntry } from "../../core/log/entry-codec.ts";
import { HANDLERS_LOG } from "../../core/log/limits.ts";
import type { Quota } from "../../core/log/metadata.ts";
import { isRefused, type Outcome } from "../../core/log/outcome.ts";
import { autoCreates } from "../../core/log/state.ts";
import type { Command, LogEntry } from "../../core/log/types.ts";
import { lowered } from "../../core/soft-invariant.ts";
import { answerTo } from "../../protocol/transport/answers.ts";
import type {
  Answer,
  CommandRequest,
  CommandsRequest,
  Failure,
  FailureReason,
  OutcomeAnswer,
  RequestHeader,
} from "../../protocol/transport/requests.ts";
import type { MemberDeps } from "../wiring.ts";
import { awaitEntry, confirmLeadership, failure } from "./context.ts";
import { type Caller, type Expected, PendingRequest } from "./waiting.ts";

export type CommandDeps = Pick<
  MemberDeps,
  | "host"
  | "raft"
  | "splits"
  | "logs"
  | "coalescing"
  | "quotas"
  | "storageLimit"
  | "handlers"
  | "placement"
  | "waiting"
  | "propose"
  | "now"
>;

/** A caller, and its part of the outcome. */
interface Recipient {
  readonly caller: Caller;
  readonly of: (outcome: Outcome) => Outcome;
}

/**
 * Serves a command. An append that can be coalesced waits for the rest of its cycle. Any other command is
 * decided after the waiting appends. Returns the refusal or failure, if that is known at once.
 */
export function serveCommand(
  deps: CommandDeps,
  command: Command,
  { near, beganAt, slot }: RequestHeader & Pick<CommandRequest, "near" | "beganAt">,
  quotas: readonly Quota[],
  pending: PendingRequest,
): Answer | null {
  const caller = { near: near ?? null, slot, quotas, pending };
  const now = deps.host.now();
  const began = beganAt ?? now;
  // A tenant's limits are checked for each append separately, so an append with limits gets an entry of its
  // own. So does one that creates its log: the appends coalesced with it may have no right to do that.
  if (
    command.kind === "append" &&
    quotas.length === 0 &&
    canCoalesce(command) &&
    !autoCreates(command, deps.logs) &&
    !isOvertaken(command, deps.logs, now, began)
  ) {
    deps.coalescing.push({ command, caller });
    return null;
  }
  serveCoalesced(deps);
  return serveAs(deps, command, [{ caller, of: (outcome) => outcome }], began);
}

/**
 * Decides the appends that wait for each other. Appends to one log become one entry, and so one row at each
 * node.
 */
export function serveCoalesced(deps: CommandDeps): void {
  if (deps.coalescing.length === 0) return;
  for (const appends of groupsOf(deps.coalescing.splice(0))) {
    let next = 0;
    const recipients = appends.map(({ command: { count }, caller }): Recipient => {
      const offset = next;
      next += count;
      return { caller, of: (outcome) => partOf(outcome, offset, count) };
    });
    serveAs(deps, coalesce(appends), recipients);
  }
}

/**
 * Decides a command on all entries so far. Some entries may be uncommitted, so the answer waits for their
 * commit.
 */
function serveAs(
  deps: CommandDeps,
  command: Command,
  recipients: readonly Recipient[],
  beganAt?: number,
): Answer | null {
  const { lastIndex } = deps.raft.state;
  const scope = { slots: deps.splits.slotsAt(lastIndex), slot: recipients[0]?.caller.slot };
  const decision = decide(command, deps.logs, deps.host.now(), beganAt, scope);
  if (decision.kind === "propose") {
    const isOfHandler = command.kind === "restore" && isHandlerStep(command.step);
    if (isOfHandler) deps.handlers.store?.forgetLetterCounts();
    return serveProposal(deps, isOfHandler ? HANDLERS_LOG : command.name, decision, recipients);
  }
  const lack =
    decision.unwritten && lackOfSpace(deps, decision.unwritten, recipients[0]?.caller.quotas ?? []);
  if (lack) return failAll(deps, lack, recipients);
  const answer = toAnswer(decision.outcome);
  for (const { pending } of recipients.map(({ caller }) => caller))
    confirmLeadership(deps, lastIndex, pending, () => pending.answer(answer));
  return isRefused(decision.outcome) ? answer : null;
}

/** Why the entry of a dry run would not fit; null: it would. */
function lackOfSpace(deps: CommandDeps, entry: LogEntry, quotas: readonly Quota[]): FailureReason | null {
  const fits = deps.storageLimit.takes(entry, encodeLogEntry(entry).byteLength, deps.logs);
  return deps.quotas.exceeded(quotas, entry) ?? (fits ? null : "storage-full");
}

/**
 * Appends an entry to the Raft log. The cycle in `../member.ts` replicates it, and `awaitEntry` in
 * `context.ts` answers the callers.
 */
function serveProposal(
  deps: CommandDeps,
  name: string,
  { entry, outcome }: Proposal,
  recipients: readonly Recipient[],
): Failure | null {
  const quotas = recipients[0]?.caller.quotas ?? [];
  const limit = quotas.length === 0 ? null : deps.quotas.admit(quotas, entry, deps.now());
  if (limit !== null) return failAll(deps, limit, recipients);
  const data = encodeLogEntry(entry);
  const proposal = deps.storageLimit.takes(entry, data.byteLength, deps.logs)
    ? deps.propose({ by: "request", name, entry, data, writes: recipients.length })
    : "storage-full";
  if (typeof proposal === "string") return failAll(deps, proposal, recipients);
  const { index, term } = proposal;
  const isAppend = entry.kind !== "create" && batchOf(entry) !== null;
  const whole = outcome(index, term);
  for (const { caller, of } of recipients) {
    if (isAppend) deps.placement.appended(caller.near, deps.now());
    awaitEntry(deps, index, term, toAnswer(of(whole)), caller.pending);
  }
  return null;
}

function failAll(deps: CommandDeps, reason: FailureReason, recipients: readonly Recipient[]): Failure {
  const failed = failure(deps, reason);
  for (const { caller } of recipients) caller.pending.answer(failed);
  return failed;
}

const toAnswer = (outcome: Outcome): Answer => ({ kind: "outcome", outcome });

/**
 * Decides commands in their order. Answers when every command has an answer. At the deadline, it answers with
 * what is known of each command by then. Each step of a restore needs the earlier steps, so no step runs
 * after a failed one.
 */
export function serveCommands(
  deps: CommandDeps,
  request: CommandsRequest,
  quotas: readonly Quota[],
  pending: PendingRequest,
): void {
  const { commands } = request;
  const outcomes = {
    kind: "outcomes",
    answers: new Array<OutcomeAnswer | Failure>(commands.length),
  } as const;
  let left = commands.length;
  const each = commands.map((command, at) => {
    const give = (answer: Answer): void => {
      outcomes.answers[at] = answerTo({ kind: "command", command }, answer);
      left = lowered(left, 1, "the commands without an answer");
      if (left === 0) pending.answer(outcomes);
    };
    return { command, one: new PendingRequest(give, () => failure(deps, "timeout")) };
  });
  pending.ifLate = () => {
    for (const { one } of each) one.answer(one.ifLate());
    return outcomes;
  };
  pending.ifCommitted = () => ifAllCommitted(each.map(({ one }) => one));
  let undone: Answer | null = null;
  for (const { command, one } of each) {
    if (undone !== null) one.answer(undone);
    else {
      const refusal = serveCommand(deps, command, request, quotas, one);
      if (command.kind === "restore") undone = refusal;
    }
  }
}

/**
 * The answers to commands that all have an entry. One leader has made these entries, so the commit of the
 * last one commits them all.
 */
function ifAllCommitted(requests: readonly PendingRequest[]): Expected | null {
  const answers: OutcomeAnswer[] = [];
  let last: Expected | undefined;
  for (const pending of requests) {
    const expected = pending.ifCommitted();
    if (expected?.answer.kind !== "outcome") return null;
    answers.push(expected.answer);
    if (last === undefined || expected.index > last.index) last = expected;
  }
  return last === undefined ? null : { ...last, answer: { kind: "outcomes", answers } };
}

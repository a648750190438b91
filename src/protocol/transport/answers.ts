// Which answers each request to a node can get. The same tables provide the static types and the runtime
// check of a decoded answer, so the two can't disagree.

import { CodecError } from "../../base/packed.ts";
import { type OutcomeOf, outcomeKinds } from "../../log/outcome.ts";
import type { Command, LogId } from "../../log/types.ts";
import { toIndex } from "../../raft/types.ts";
import type {
  Answer,
  CommandRequest,
  CommandsRequest,
  Failure,
  OutcomeAnswer,
  OutcomesAnswer,
  PageResult,
  Query,
  QueryAnswer,
  QueryRequest,
  QueryResult,
  Request,
} from "./requests.ts";

/** The possible answers to each kind of request, apart from failures. */
const answerKinds = {
  command: ["outcome"],
  commands: ["outcomes"],
  "read-index": ["read-index"],
  leader: ["leader"],
  transfer: ["transferring"],
  compare: ["comparing"],
  members: ["members", "members-refused"],
  split: ["split", "split-refused"],
  erase: ["erase"],
  layer: ["layer"],
  bootstrap: ["bootstrap"],
  salvage: ["salvaged"],
  "salvage-summary": ["salvage-summary"],
  "salvage-block": ["salvaged-block"],
  join: ["joined"],
  decommission: ["decommission"],
  query: ["result"],
} as const satisfies Readonly<Record<Request["kind"], readonly Answer["kind"][]>>;

/** The kinds of results of each kind of query. */
const resultKinds = {
  page: ["page", "log-not-found", "log-gone", "moved"],
  describe: ["description", "log-not-found", "log-gone", "moved"],
  ends: ["ends"],
  names: ["names"],
  logs: ["logs"],
  "changed-logs": ["changed-logs"],
  "metadata-list": ["metadata-list", "log-not-found", "log-gone", "moved"],
  usage: ["usage"],
  quotas: ["quotas"],
  backup: ["backup"],
  pull: ["pulled"],
  archived: ["archived"],
  export: ["exported", "log-not-found", "log-gone", "moved"],
} as const satisfies Readonly<Record<Query["kind"], readonly QueryResult["kind"][]>>;

/** The results that a query of this kind can have. */
export type ResultOf<Q extends Query> = Extract<
  QueryResult,
  { readonly kind: (typeof resultKinds)[Q["kind"]][number] }
>;

/** All answers to a request, failures included. */
export type AnswerOf<R extends Request> = Failure | DoneAnswer<R>;

/** The answers to a request that does not fail. */
export type DoneAnswer<R extends Request> =
  R extends CommandRequest<infer C>
    ? OutcomeAnswer<OutcomeOf<C>>
    : R extends CommandsRequest<infer C>
      ? OutcomesAnswer<OutcomeOf<C>>
      : R extends QueryRequest<infer Q>
        ? QueryAnswer<ResultOf<Q>>
        : Extract<Answer, { readonly kind: (typeof answerKinds)[R["kind"]][number] }>;

/** Whether this version knows the request. A later version may send other kinds. */
export function isKnownRequest(request: Request): boolean {
  if (!Object.hasOwn(answerKinds, request.kind)) return false;
  if (request.kind === "query") return Object.hasOwn(resultKinds, request.query.kind);
  if (request.kind === "command") return isKnownCommand(request.command);
  return request.kind !== "commands" || request.commands.every(isKnownCommand);
}

function isKnownCommand({ kind }: Command): boolean {
  return Object.hasOwn(outcomeKinds, kind);
}

/** Returns `answer` with its exact type. Throws `CodecError` if it can't be an answer to `request`. */
export function narrowAnswer<R extends Request>(request: R, answer: Answer): AnswerOf<R> {
  if (!fits(request, answer)) throw new CodecError(`a ${request.kind} was answered with a ${answer.kind}`);
  return answer as AnswerOf<R>;
}

function fits(request: Request, answer: Answer): boolean {
  if (answer.kind === "failure") return true;
  if (answer.kind === "provisional") return request.asker !== undefined && fits(request, answer.answer);
  if (!isOneOf(answerKinds[request.kind], answer.kind)) return false;
  if (answer.kind === "outcome") return request.kind !== "command" || isOutcome(request.command, answer);
  if (answer.kind === "result")
    return request.kind !== "query" || isOneOf(resultKinds[request.query.kind], answer.result.kind);
  if (answer.kind !== "outcomes" || request.kind !== "commands") return true;
  const { commands } = request;
  const { answers } = answer;
  if (answers.length !== commands.length) return false;
  return answers.every((one, at) => one.kind === "failure" || isOutcome(commands[at], one));
}

function isOutcome(command: Command | undefined, { outcome }: OutcomeAnswer): boolean {
  return outcome.kind === "refused" || (command !== undefined && outcome.kind === outcomeKinds[command.kind]);
}

function isOneOf(kinds: readonly string[], kind: string): boolean {
  return kinds.includes(kind);
}

/** Stands for the incarnation of a log that does not exist yet. No entry has this index. */
export const MISSING_LOG: LogId = toIndex(0);

/** Whether a result is the empty page of a log that does not exist yet: see `PageQuery.allowMissing`. */
export const isMissingLogPage = (result: QueryResult): boolean =>
  result.kind === "page" && result.log === MISSING_LOG;

export function isEmptyPage({ from, next }: PageResult): boolean {
  return next <= from;
}

/** Whether the page reaches the end of a closed log, so that nothing will ever follow it. */
export function isEndOfClosedLog({ next, tail, state }: PageResult): boolean {
  return state.closed && next >= tail;
}

/** What a page says about its log. Unlike the page, this is small enough to keep while a reader waits. */
export const withoutRecords = ({ snapshot: _, ...page }: PageResult): PageResult => ({
  ...page,
  batches: [],
});

/** A page, and the commit index at which it was read. */
export interface FoundPage {
  readonly page: PageResult;
  readonly index: number;
}

import { CodecError } from "../log/codec-error.ts";
import { pack, toNatural, toNullable, unpack } from "../log/packed.ts";
import { plainState } from "../log/state.ts";
import { type LogState, type Seq, toSeq } from "../log/types.ts";
import { type Index, toIndex } from "../raft/types.ts";
import { type AnswerOf, answerTo, isKnown } from "./answer-of.ts";
import {
  type Answer,
  type Failure,
  failureReasons,
  type Members,
  type Reply,
  type Request,
} from "./protocol.ts";

/** A request, and the information that carries it. */
export interface NodeCall {
  readonly request: Request;
  /** The answer must come within this time, ms. */
  readonly timeoutMs: number;
  /** It comes from a peer, and must not be handed on again. */
  readonly forwarded: boolean;
  /** The caller routes by the members of this configuration. Null if it does not need to know of newer ones. */
  readonly knownIndex: Index | null;
  /** Its last forced recovery: see `compareMarks`. */
  readonly knownRecoveryTerm: number;
}

/** Requests and answers travel as maps, so that a version can add a member and the previous one ignores it. */
export const encodeCall = (call: NodeCall): Uint8Array => pack([call]);

/** Decodes what `encodeCall` gave. Throws `CodecError`. */
export function decodeCall(body: Uint8Array): NodeCall {
  const call = withMember<NodeCall>(unpack(body)[0], "request");
  return {
    ...call,
    request: toRequest(call.request),
    knownIndex: call.knownIndex ?? null,
    knownRecoveryTerm: call.knownRecoveryTerm ?? 0,
  };
}

/** A node must not accept a request that it can't serve. */
function toRequest(request: Request): Request {
  if (!isKnown(request)) throw new CodecError("a request is of no known kind");
  return request;
}

/** A reply, and when its request came to the node, ms on the node's clock. */
export interface DatedReply<A extends Answer = Answer> extends Reply<A> {
  /** Null: a node of the previous version does not say it. */
  readonly arrivedAt: number | null;
}

/** The members come second. The previous version reads and sends only the first. */
export const encodeReply = ({ answer, members, arrivedAt }: DatedReply): Uint8Array =>
  pack([answer, members, arrivedAt]);

/** Decodes what `encodeReply` gave, as an answer to `request`. Throws `CodecError`. */
export function decodeReply<R extends Request>(request: R, body: Uint8Array): DatedReply<AnswerOf<R>> {
  const [answer, members = null, arrivedAt = null] = unpack(body);
  return {
    answer: answerTo(request, toAnswer(withMember<Answer>(answer, "kind"))),
    members: members === null ? null : toMembers(members),
    arrivedAt: toNullable(arrivedAt, toNatural),
  };
}

/** Of any version. The previous one sends only where a log begins: all else gets its default. */
function toAnswer(answer: Answer): Answer {
  if (answer.kind === "failure") return toFailure(answer);
  if (answer.kind === "outcomes") {
    return {
      ...answer,
      answers: answer.answers.map((one) => (one.kind === "failure" ? toFailure(one) : one)),
    };
  }
  if (answer.kind !== "result") return answer;
  const { result } = answer;
  if (result.kind !== "page" && result.kind !== "description") return answer;
  const sent: { readonly state?: LogState; readonly earliest?: Seq } = result;
  if (sent.state !== undefined) return answer;
  const state = plainState(sent.earliest ?? toSeq(0), 0);
  const unsaid = { log: toIndex(0), bytes: 0, timestamp: 0 };
  return { ...answer, result: { ...unsaid, ...result, state } };
}

/** A newer node may have reasons that this program does not know. They mean that nothing happened. */
function toFailure(failure: Failure): Failure {
  const isKnownReason = failureReasons.includes(failure.reason);
  return isKnownReason ? failure : { ...failure, reason: "upgrade-under-way" };
}

/** The previous version does not send the recovery's term. */
function toMembers(value: unknown): Members {
  const members = withMember<Members>(value, "configurationIndex");
  return { ...members, recoveryTerm: members.recoveryTerm ?? 0 };
}

/** Both ends are this program, at most one version apart, so only the outline is checked. */
function withMember<T>(value: unknown, member: keyof T): T {
  if (typeof value !== "object" || value === null || !(member in value)) {
    throw new CodecError(`a message without ${String(member)}`);
  }
  return value as T;
}

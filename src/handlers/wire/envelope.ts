// Puts the handlers' requests into the one kind of request that the log passes on, and takes their answers
// and their status out again. Both ends are this program, so a body is not checked field by field.

import { CodecError } from "../../base/packed.ts";
import type { LayerAnswer, LayerRequest } from "../../protocol/transport/layer.ts";
import type { Status } from "../../protocol/transport/status.ts";
import type {
  HandlerAnswer,
  HandlerRequest,
  IdleAnswer,
  IdleRequest,
  SetStateAnswer,
  SetStateRequest,
  ShardHandlerStatus,
  StateAnswer,
  StateRequest,
} from "./requests.ts";

export type RequestBody = HandlerRequest | IdleRequest | StateRequest | SetStateRequest;

interface AnswerBodies {
  readonly handler: HandlerAnswer;
  readonly idle: IdleAnswer;
  readonly state: StateAnswer;
  readonly "set-state": SetStateAnswer;
}

export type AnswerBody<R extends RequestBody = RequestBody> = AnswerBodies[R["kind"]];

const answerKinds: { readonly [Kind in keyof AnswerBodies]: readonly AnswerBodies[Kind]["kind"][] } = {
  handler: ["handler", "handler-refused"],
  idle: ["idle"],
  state: ["state", "state-refused"],
  "set-state": ["state-set", "state-changed", "state-refused"],
};

/**
 * Whether this version knows the kind of a request. During a deployment, a later version may send other
 * kinds.
 */
export const isRequestBody = (body: unknown): body is RequestBody =>
  Object.hasOwn(answerKinds, (body as RequestBody).kind);

export function wrapRequest(body: RequestBody): LayerRequest {
  switch (body.kind) {
    case "handler":
      return { kind: "layer", mode: "write", isRepeatable: true, body };
    case "idle":
      return { kind: "layer", mode: "watch", waitMs: body.waitMs, body };
    case "state":
      return { kind: "layer", mode: "read", name: body.name, body };
    case "set-state":
      return { kind: "layer", mode: "write", isRepeatable: false, name: body.name, body };
  }
}

export const wrapAnswer = (body: AnswerBody): LayerAnswer =>
  body.kind === "state-refused" ? { kind: "layer", body, refusal: body.refusal } : { kind: "layer", body };

/** The answer to a wait whose time has run out. */
const stillBusy: IdleAnswer = { kind: "idle", state: "busy" };

/** Throws `CodecError` if it can't be an answer to `request`. */
export function unwrapAnswer<R extends RequestBody>(request: R, answer: LayerAnswer): AnswerBody<R> {
  const body = (answer.body ?? stillBusy) as AnswerBody<R>;
  const kinds: readonly string[] = answerKinds[request.kind];
  if (!kinds.includes(body.kind)) throw new CodecError(`a ${request.kind} was answered with a ${body.kind}`);
  return body;
}

/** What a node reports about the handlers. Null unless it leads, and knows its commit index. */
export const reportedHandlers = (status: Status | null) =>
  (status?.layer ?? null) as readonly ShardHandlerStatus[] | null;

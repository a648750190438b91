// The wire format of requests to a node, and of their replies. During a deployment the two ends may be one
// version apart, so unknown fields are ignored, and unknown requests are refused before they have any effect.

import { CodecError, pack, toNatural } from "../../base/packed.ts";
import { clipBatch, countInRange } from "../../log/records.ts";
import type { StoredBatch } from "../../log/types.ts";
import type { Members } from "../../raft/configuration.ts";
import type { Index } from "../../raft/types.ts";
import { type AnswerOf, isKnownRequest, narrowAnswer } from "./answers.ts";
import { failureReasons } from "./failures.ts";
import type { Answer, Failure, PageResult, Reply, Request } from "./requests.ts";
import { packWire, unpackWire } from "./wire-format.ts";

/** A request, and what the node needs to know about its caller. */
export interface RequestEnvelope {
  readonly request: Request;
  /** The answer must come within this time, in ms. */
  readonly timeoutMs: number;
  /** The request comes from a peer, and must not be forwarded again. */
  readonly forwarded: boolean;
  /**
   * The index of the newest configuration that the caller knows. If the node has a newer one, its reply
   * includes the members. It is -1 before the first, and null if the caller does not need them.
   */
  readonly knownIndex: Index | null;
}

/**
 * Requests and answers travel as maps, so that a later version can add a field, which this version ignores.
 */
export const encodeRequest = (envelope: RequestEnvelope, packer = pack): Uint8Array =>
  packWire([envelope], packer);

/** The inverse of `encodeRequest`. Throws `CodecError`. */
export function decodeRequest(body: Uint8Array): RequestEnvelope {
  const envelope = withField<RequestEnvelope>(unpackWire(body)[0], "request");
  // A node must not accept a request that it can't serve.
  if (!isKnownRequest(envelope.request)) throw new CodecError("a request is of no known kind");
  return envelope;
}

/** A reply, and when its request arrived at the node, in ms on the node's clock. */
export interface DatedReply<A extends Answer = Answer> extends Reply<A> {
  readonly arrivedAt: number;
}

export function encodeReply({ answer, members, arrivedAt, shards }: DatedReply): Uint8Array {
  const fields = [narrowed(answer), members, arrivedAt];
  return packWire(shards === undefined ? fields : [...fields, shards]);
}

/**
 * Drops most of the records that lie outside a page. A node reads whole batches, but a request for one record
 * should not transfer a large batch. This happens last, so the tenant still pays for all that was read.
 */
function narrowed(answer: Answer): Answer {
  if (answer.kind !== "result" || answer.result.kind !== "page") return answer;
  const page = answer.result;
  return { ...answer, result: { ...page, batches: page.batches.map((batch) => within(page, batch)) } };
}

/** Clips a batch to the page, unless the page needs more than half of it and the copy would save little. */
function within({ from, next }: PageResult, batch: StoredBatch): StoredBatch {
  const needed = countInRange(batch, from, next);
  return needed === 0 || 2 * needed > batch.count ? batch : clipBatch(batch, from, next);
}

/** The inverse of `encodeReply`, which also checks that the answer fits `request`. Throws `CodecError`. */
export function decodeReply<R extends Request>(request: R, body: Uint8Array): DatedReply<AnswerOf<R>> {
  const [answer, members, arrivedAt, shards] = unpackWire(body);
  return {
    answer: narrowAnswer(request, toAnswer(withField<Answer>(answer, "kind"))),
    members: members === null ? null : withField<Members>(members, "configurationIndex"),
    arrivedAt: toNatural(arrivedAt),
    ...(shards !== undefined && { shards: toNatural(shards) }),
  };
}

/** The same answer, with each unknown reason of a failure replaced: see `toFailure`. */
function toAnswer(answer: Answer): Answer {
  if (answer.kind === "failure") return toFailure(answer);
  if (answer.kind !== "outcomes") return answer;
  return { ...answer, answers: answer.answers.map((one) => (one.kind === "failure" ? toFailure(one) : one)) };
}

/**
 * A newer node may have reasons that this version does not know. Every new reason must mean that nothing
 * happened, so we can safely treat it as `upgrade-in-progress`.
 */
function toFailure(failure: Failure): Failure {
  const isKnownReason = failureReasons.includes(failure.reason);
  return isKnownReason ? failure : { ...failure, reason: "upgrade-in-progress" };
}

/** Both ends are this program, at most one version apart, so only one field is checked. */
function withField<T>(value: unknown, field: keyof T): T {
  if (typeof value !== "object" || value === null || !(field in value)) {
    throw new CodecError(`a message without ${String(field)}`);
  }
  return value as T;
}

// What the log carries for its layer (decision 60). It routes, admits and confirms a request by its envelope,
// and never looks into the body.

import type { CallRate } from "../../log/call-rate.ts";
import type { Refusal } from "../../log/outcome.ts";

/** A request to the layer at a shard's leader. */
export type LayerRequest = {
  readonly kind: "layer";
  /** The log that the request is about, if it is about one. Only that log's shard serves it. */
  readonly name?: string;
  readonly body: unknown;
} & (
  | { readonly mode: "read" }
  /** `isRepeatable` says that sending it twice has the effect of sending it once. */
  | { readonly mode: "write"; readonly isRepeatable: boolean }
  /** A read that waits for something to happen. After `waitMs`, the answer's body is null. */
  | { readonly mode: "watch"; readonly waitMs: number }
);

export const isRepeatable = (request: LayerRequest): boolean =>
  request.mode !== "write" || request.isRepeatable;

export interface LayerAnswer {
  readonly kind: "layer";
  readonly body: unknown;
  /** Set if the request's log has refused it. Routing follows one that says that the log has moved. */
  readonly refusal?: Refusal;
}

/** Makes an append wait for the result of its only record. It needs a producer, and the `CALL_HEADER`. */
export interface CallTerms {
  readonly handler: string;
  /** The longest wait after the record's commit. */
  readonly waitMs: number;
  /** The rate of the request's subject, if one applies. */
  readonly rate?: CallRate;
}

export type CallOutcome =
  /** `json` is null for `undefined`. The result and its effects are committed at the Raft `index`. */
  | { readonly status: "returned"; readonly json: string | null; readonly index: number }
  /** The handler has given up, and will never apply the record. */
  | { readonly status: "failed"; readonly error: string }
  /** The wait is over. `obstacle` is the error or the pause that holds up the log, if any. */
  | { readonly status: "pending"; readonly obstacle: string | null }
  /** The result has expired or ended with its log, or the handler has moved on without getting the record. */
  | { readonly status: "gone" };

import type * as z from "../../http/zod.ts";
import type { Limits } from "../../log/documents.ts";
import type { refusalOutput } from "./output.ts";
import { refusalStatus, type SubscriptionRefusal } from "./refusal.ts";
import type { Ack, Subscription, SubscriptionConfiguration, WakeRef } from "./state.ts";
import type { Progress, Transition } from "./worker-transitions.ts";

/** A request to the subscriptions of a cluster, after validation and authorization. */
export type Operation =
  | Change
  | { readonly kind: "claim"; readonly id: string; readonly worker: string }
  | { readonly kind: "revoke-keys" }
  | AckOperation
  | ReleaseOperation;

/** An operation as the deliverer gets it. */
export type PaidOperation = Operation & {
  /** The tenant whose share pays for the operation. */
  readonly payer: string;
};

/** An operation that could be undone by a late copy of an older operation. */
export type Change = (
  | Creation
  | { readonly kind: "delete"; readonly id: string }
  | { readonly kind: "link"; readonly id: string; readonly paths: readonly string[] }
  | { readonly kind: "unlink"; readonly id: string; readonly path: string }
) & {
  /**
   * The earliest time at which its request can have begun, ms since the epoch on the deliverer's clock. By default: when it
   * arrives.
   */
  readonly beganAt?: number;
};

export function isChange(operation: Operation): operation is Change {
  return ["put", "delete", "link", "unlink"].includes(operation.kind);
}

/** Creates a subscription, unless there is one with its id. */
export interface Creation {
  readonly kind: "put";
  readonly id: string;
  readonly prefix: string;
  /** The limits in the token of its creator. */
  readonly limits?: Limits | undefined;
  readonly configuration: SubscriptionConfiguration;
  readonly streamRoot: string;
  /**
   * What is processed already; all other records are pending. Null or absent: the subscription begins at the ends of its streams.
   */
  readonly acks?: readonly Ack[] | null;
}

/** A request of a webhook by its callback, or of a worker that has claimed (Durable Streams §7). */
export interface AckOperation extends Progress {
  readonly kind: "callback" | "ack";
  readonly id: string;
  readonly token: string;
  readonly ref: WakeRef;
}

export interface ReleaseOperation {
  readonly kind: "release";
  readonly id: string;
  readonly token: string;
  readonly ref: WakeRef;
}

/** The answer: a status, and a JSON body unless it is null. */
export interface OperationReply {
  readonly status: number;
  readonly body: unknown;
}

export const noContent: OperationReply = { status: 204, body: null };

/** A refusal in the protocol's form (§7.1, §7.2). */
export function refusalReply({ code, message, members }: SubscriptionRefusal): OperationReply {
  const body: z.infer<typeof refusalOutput> = { error: { code, message, ...members } };
  return { status: refusalStatus[code], body };
}

/** The answer to a step; `transition` is null if there is no such subscription. */
export function replyOf(
  id: string,
  transition: Transition | null,
  accept: (subscription: Subscription) => OperationReply = () => noContent,
): OperationReply {
  if (transition === null) return refusalReply(notFound(id));
  return transition.refusal === null ? accept(transition.subscription) : refusalReply(transition.refusal);
}

export function notFound(id: string): SubscriptionRefusal {
  return { code: "SUBSCRIPTION_NOT_FOUND", message: `There is no subscription ${id}.` };
}

import type { Limits } from "../../core/log/metadata.ts";
import type * as z from "../http/zod.ts";
import type { HandlerInput } from "./handler-schemas.ts";
import type { publicKeyOutput, refusalOutput } from "./output.ts";
import { Refusal, refusalStatus } from "./refusal.ts";
import type { Ack, Subscription, WakeRef } from "./state.ts";
import type { Progress } from "./worker-transitions.ts";

/** A request to the subscriptions of a cluster, after validation and authorization. */
export type Operation =
  | Change
  | { readonly kind: "claim"; readonly id: string; readonly worker: string }
  | { readonly kind: "revoke-keys" }
  | AckOperation
  | (WakeRequest & { readonly kind: "release" });

/** A request about the Worker's handlers. Their names have nothing to do with the ids of subscriptions. */
export type HandlerOperation =
  | { readonly kind: "list-handlers"; readonly log?: string | undefined }
  | ({ readonly kind: "change-handler"; readonly name: string; readonly input: HandlerInput } & Pick<
      Change,
      "beganAt"
    >);

/** An operation as the dispatcher gets it. */
export type TenantOperation<O = Operation | HandlerOperation> = O & {
  /** The tenant whose quota pays for the operation. */
  readonly tenant: string;
};

/** An operation that could be undone by a late copy of an older operation. */
export type Change = (
  | Creation
  | { readonly kind: "delete"; readonly id: string }
  | { readonly kind: "link"; readonly id: string; readonly paths: readonly string[] }
  | { readonly kind: "unlink"; readonly id: string; readonly path: string }
) & {
  /**
   * The earliest time at which its request can have begun, ms since the epoch on the dispatcher's clock. By default: when it
   * arrives.
   */
  readonly beganAt?: number;
};

/**
 * One change counts as newer than another only if its request began more than this much later, ms. The Worker does not know the
 * dispatcher's clock more exactly.
 */
export const slackMs = 1_000;

export function isChange(operation: Operation | HandlerOperation): operation is Change {
  return ["put", "delete", "link", "unlink"].includes(operation.kind);
}

/** Creates a subscription, unless there is one with its id. */
export interface Creation extends Pick<Subscription, "id" | "prefix" | "configuration" | "streamRoot"> {
  readonly kind: "put";
  /** The limits in the token of its creator. */
  readonly limits?: Limits | undefined;
  /** The cluster's admin makes it for the tenant. Like all writes of the admin, it counts for the tenant, and no limit refuses it. */
  readonly isOnBehalf?: true;
  /**
   * What is processed already; all other records are pending. Null or absent: the subscription begins at the ends of its streams.
   */
  readonly acks?: readonly Ack[] | null;
}

/** A request of a webhook by its callback, or of a worker that has claimed (Durable Streams §7). */
export interface WakeRequest {
  readonly id: string;
  readonly token: string;
  readonly ref: WakeRef;
}

export type AckOperation = WakeRequest & Progress & { readonly kind: "callback" | "ack" };

/** The answer: a status, and a JSON body unless it is null. */
export interface OperationReply {
  readonly status: number;
  readonly body: unknown;
}

/** The answer to a `Refusal`, in the protocol's form (§7.1, §7.2). Throws any other error again. */
export function refusalReply(error: unknown): OperationReply {
  if (!(error instanceof Refusal)) throw error;
  const { code, message, members } = error;
  const body: z.infer<typeof refusalOutput> = { error: { code, message, ...members } };
  return { status: refusalStatus[code], body };
}

export function responseOf({ status, body }: OperationReply): Response {
  return body === null ? new Response(null, { status }) : Response.json(body, { status });
}

/** The keys that verify a caller. A webhook verifies our calls with `published`. The Worker verifies tokens with `secret`. */
export interface CallerKeys {
  /** The signing key comes first. There are none before the first webhook. */
  readonly published: readonly z.infer<typeof publicKeyOutput>[];
  /** Signs the tokens of workers; null until it is first needed. */
  readonly secret: string | null;
}

import { problemTable } from "../http/problem-table.ts";
import * as z from "../http/zod.ts";
import { problemCode, refusalStatus } from "./refusal.ts";

const generation = z.int().min(0).describe("Counts the subscription's wakes.");
const wakeId = z.string().describe("No other wake ever has this id.");

const streamExample = {
  path: "mail/1",
  link_type: "glob",
  has_pending: true,
  acked_offset: "0000000000000000_0000000000000000",
  tail_offset: "0000000000000001_0000000000000000",
};

const cursor = z.object({
  path: z.string().describe("Its path below the stream root."),
  link_type: z.enum(["glob", "explicit"]).describe("Whether it is linked by the pattern or by its name."),
  acked_offset: z.string().describe("Where reading continues."),
});

/** A stream of a subscription, as its workers see it (Durable Streams §7.1). */
const streamInfo = z
  .object({
    ...cursor.shape,
    tail_offset: z.string().describe("The stream's end."),
    has_pending: z.boolean().describe("The stream has messages that were not acknowledged."),
  })
  .openapi("SubscriptionStream");

export type StreamInfo = z.infer<typeof streamInfo>;

const signing = z
  .object({ alg: z.literal("ed25519"), kid: z.string(), jwks_url: z.string() })
  .describe("The key that signs its calls (see `jwks.json`).");

const example = {
  id: "mailer",
  type: "pull-wake",
  pattern: "mail/*",
  streams_complete: true,
  webhook: null,
  wake_stream: "wake/pool",
  lease_ttl_ms: 30_000,
  created_at: "2026-01-01T00:00:00.000Z",
  status: "active",
  description: null,
};

/** A subscription, as shown to clients (§6.3). */
export const subscriptionOutput = z
  .object({
    id: z.string().describe("Its id."),
    subscription_id: z.string().describe("The same as `id`."),
    type: z.enum(["webhook", "pull-wake"]).describe("Whether a webhook is called, or workers claim."),
    pattern: z.string().nullable().describe("Streams that match this pattern are linked."),
    streams: z.array(cursor),
    streams_complete: z
      .boolean()
      .describe(
        "False: the pattern matches more streams than a subscription may have. The others cause no wakes until streams are unlinked or deleted.",
      ),
    webhook: z
      .object({ url: z.string(), signing: signing.optional() })
      .nullable()
      .describe("For the type `webhook`: what is called."),
    wake_stream: z
      .string()
      .nullable()
      .describe("For the type `pull-wake`: the stream to which wakes are appended."),
    lease_ttl_ms: z.int().describe("How long a wake is leased, ms."),
    created_at: z.string().openapi({ format: "date-time", description: "When it was created." }),
    status: z
      .enum(["active", "failed", "stopped"])
      .describe(
        "`failed`: the last delivery failed, or the last wake ended without progress, and is tried again. `stopped`: that happened too often, so only new messages wake.",
      ),
    last_error: z.string().optional().describe("Unless it is `active`: why the last attempt failed."),
    description: z.string().nullable().describe("A note for people."),
  })
  .openapi("Subscription", { example: { ...example, subscription_id: "mailer", streams: [] } });

/** The subscriptions of a cluster, without their streams, which may be many. */
export const subscriptionsOutput = z
  .object({
    subscriptions: z.array(subscriptionOutput.omit({ subscription_id: true, streams: true })),
  })
  .openapi("Subscriptions", { example: { subscriptions: [example] } });

/** A wake, claimed (§7.2). */
export const claimOutput = z
  .object({
    wake_id: wakeId,
    generation,
    token: z
      .string()
      .describe("The bearer token for acknowledging and releasing. Valid while the lease lasts."),
    streams: z.array(streamInfo).describe("Its streams."),
    lease_ttl_ms: z.int().describe("How long the lease lasts from now on, unless it is extended."),
  })
  .openapi("WakeClaim", {
    example: {
      wake_id: "w_1b4e28ba",
      generation: 1,
      token: "eyJhbGciOiJIUzI1NiJ9.…",
      streams: [streamExample],
      lease_ttl_ms: 30000,
    },
  });

/** An accepted acknowledgement (§7.1, §7.2). */
export const ackOutput = z
  .object({
    ok: z.literal(true),
    next_wake: z.boolean().describe("There is more work, and another wake follows."),
  })
  .openapi("WakeAcknowledged", { example: { ok: true, next_wake: false } });

/** The body of a webhook's call (§7.1). */
export const notificationOutput = z
  .object({
    subscription_id: z.string(),
    wake_id: wakeId,
    generation,
    streams: z.array(streamInfo).describe("Its streams."),
    webhook_url: z
      .string()
      .describe("The address that this call is for. A call that arrives at another address is not genuine."),
    callback_url: z.string(),
    callback_token: z.string().describe("The bearer token of the callback."),
  })
  .openapi("WakeNotification", {
    example: {
      subscription_id: "mailer",
      wake_id: "w_1b4e28ba",
      generation: 1,
      streams: [streamExample],
      webhook_url: "https://mailer.example/hook",
      callback_url: "https://log.example/v1/stream/__ds/subscriptions/mailer/callback",
      callback_token: "eyJhbGciOiJIUzI1NiJ9.…",
    },
  });

/** The message in a wake stream (§7.2). */
export const wakeEventOutput = z
  .object({
    type: z.literal("wake"),
    subscription_id: z.string(),
    stream: z.string().describe("A stream with new records."),
    generation,
    ts: z.int().describe("When it was issued, ms since the epoch."),
  })
  .openapi("WakeEvent", {
    example: { type: "wake", subscription_id: "mailer", stream: "mail/1", generation: 1, ts: 1767225600000 },
  });

/** A published public key of webhook signatures (§6.5, RFC 8037). */
export const publicKeyOutput = z
  .object({
    kty: z.literal("OKP"),
    crv: z.literal("Ed25519"),
    x: z.string(),
    kid: z.string(),
    use: z.literal("sig"),
    alg: z.literal("EdDSA"),
  })
  .openapi("WebhookKey");

const refusalCodes = new Set([...Object.keys(refusalStatus), ...Object.keys(problemTable).map(problemCode)]);

/** A refusal (§7.1, §7.2). */
export const refusalOutput = z
  .object({
    error: z.looseObject({
      code: z.enum([...refusalCodes]),
      message: z.string(),
      current_holder: z
        .string()
        .nullable()
        .optional()
        .describe("With `ALREADY_CLAIMED`: the worker that holds the lease."),
      generation: generation.optional(),
    }),
  })
  .openapi("SubscriptionRefusal");

import { encodeBase64Url } from "hono/utils/encode";
import { LOG_NAME_LENGTH_MAX } from "../../core/log/limits.ts";
import { claims } from "../auth/claims.ts";
import { logName } from "../http/parameters.ts";
import { formatOffset } from "../http/stream-offset.ts";
import * as z from "../http/zod.ts";
import { isWild, literalPrefix } from "./glob.ts";
import type { SubscriptionConfiguration } from "./state.ts";

const leaseTtlMs = { min: 1_000, max: 600_000, default: 30_000 };
const descriptionLengthMax = 1_024;

/** The most streams of one subscription. A subscription with its cursors is one metadata entry, which must fit into one Raft entry. */
export const LINKS_MAX = 3_000;

/** The most subscriptions of one tenant. */
export const SUBSCRIPTIONS_MAX = 1_000;

/**
 * The most links in all subscriptions of one tenant. One object holds the subscriptions of all tenants in memory, and no tenant
 * may fill that memory alone.
 */
export const PREFIX_LINKS_MAX = 100_000;

/** How many characters of names count as one link. */
export const LINK_CHARACTERS = 64;

/** A path below the stream root, as a client writes it: it may have slashes at its ends, which are removed. */
export const writtenPath = z
  .string()
  .max(LOG_NAME_LENGTH_MAX + 2, `must have at most ${LOG_NAME_LENGTH_MAX} characters`)
  .transform(normalizedPath);

/** A stream, by its path below the stream root. */
export const streamPath = writtenPath
  .refine(isStreamPath, "must be the path of a stream")
  .openapi({ description: "A stream's path below the stream root.", example: "orders/eu" });

const pattern = writtenPath
  .refine(isPathPattern, "must be the path of a stream, with * or ** in place of segments")
  .openapi({
    description: "Streams by their path: `*` is one segment, `**` any number. Give this, `streams`, or both.",
    example: "orders/*",
  });

const ack = z.object({
  stream: streamPath,
  offset: z
    .string()
    .transform((offset) => (offset === "-1" ? formatOffset(0) : offset))
    .describe("Where reading begins; `-1` is the beginning of the stream."),
});

/**
 * The body that creates a subscription (Durable Streams §6.2). Fields that its type does not use are dropped. `acks`, `api_url` and
 * `tenant` are extensions.
 */
export const subscriptionInput = z
  .object({
    type: z.enum(["webhook", "pull-wake"]).describe("Whether a webhook is called, or workers claim."),
    pattern: pattern.nullish(),
    streams: z.array(streamPath).max(LINKS_MAX).nullish().describe("Streams by their paths."),
    webhook: z.object({ url: z.string() }).nullish().describe("For the type `webhook`: the webhook to call."),
    api_url: z
      .string()
      .max(2_000)
      .refine(
        (url) => /^https?:\/\/[^\s?#]+$/.test(url) && URL.canParse(url),
        "must be an address without a query",
      )
      .nullish()
      .describe(
        "Where the webhook reaches this API, for its callback and the keys. By default the address of this request. It needs a token for all logs, and counts only when the subscription is created.",
      ),
    wake_stream: streamPath
      .nullish()
      .describe("For the type `pull-wake`: a stream of JSON, to which wakes are appended."),
    lease_ttl_ms: z
      .int()
      .min(leaseTtlMs.min)
      .max(leaseTtlMs.max)
      .nullish()
      .describe(`How long a wake is leased, ms; ${leaseTtlMs.default} by default.`),
    description: z
      .string()
      .max(descriptionLengthMax)
      .refine((text) => text.isWellFormed(), "must be Unicode")
      .nullish()
      .describe("A note for people."),
    acks: z
      .array(ack)
      .max(LINKS_MAX)
      .nullish()
      .describe(
        "How far the listed streams are processed already; all other streams start at their beginning. Listed streams that neither `pattern` nor `streams` names are linked too. Without this field, all streams start at their end. It counts only when the subscription is created.",
      ),
    tenant: claims
      .pick({ prefix: true, limits: true })
      .nullish()
      .describe(
        "Makes the subscription for a tenant, as if with a token that has this `prefix` and these `limits`. The id and the streams must begin with the prefix. Only a token without a prefix and without limits may give this field.",
      ),
  })
  .refine(({ pattern, streams }) => pattern || streams?.length, "needs pattern or streams")
  .refine(({ type, webhook }) => type !== "webhook" || webhook, "needs webhook.url")
  .refine(({ type, wake_stream }) => type !== "pull-wake" || wake_stream, "needs wake_stream")
  .transform((input) => {
    const configuration: SubscriptionConfiguration = {
      type: input.type,
      pattern: input.pattern ?? null,
      streams: [...new Set(input.streams ?? [])].sort(),
      webhookUrl: input.type === "webhook" ? (input.webhook?.url ?? null) : null,
      wakeStream: input.type === "pull-wake" ? (input.wake_stream ?? null) : null,
      leaseTtlMs: input.lease_ttl_ms ?? leaseTtlMs.default,
      description: input.description ?? null,
    };
    return {
      configuration,
      acks: input.acks ?? null,
      apiUrl: input.api_url ?? null,
      ...(input.tenant && { tenant: input.tenant }),
    };
  })
  .refine(
    ({ configuration: { streams, wakeStream }, acks }) =>
      ![...streams, ...(acks ?? []).map(({ stream }) => stream)].some((stream) => stream === wakeStream),
    "would wake the subscription itself",
  )
  .openapi("SubscriptionInput", {
    example: { type: "pull-wake", pattern: "mail/*", wake_stream: "wake/pool" },
  });

/** SHA-256 of a configuration, in base64url. It is equal for equal configurations, however they were written. */
export async function configurationHash(configuration: SubscriptionConfiguration): Promise<string> {
  const { type, pattern, streams, webhookUrl, wakeStream, leaseTtlMs: ttl, description } = configuration;
  const canonical = JSON.stringify([type, pattern, streams, webhookUrl, wakeStream, ttl, description]);
  const digest = await crypto.subtle.digest("SHA-256", new TextEncoder().encode(canonical));
  return encodeBase64Url(digest);
}

/** The streams that a subscription reads or writes, and the prefix of its pattern. */
export function targetsOf({ pattern, streams, wakeStream }: SubscriptionConfiguration): readonly string[] {
  const prefixes = pattern === null ? [] : [literalPrefix(pattern)];
  return [...prefixes, ...streams, ...(wakeStream === null ? [] : [wakeStream])];
}

function normalizedPath(path: string): string {
  let start = 0;
  let end = path.length;
  while (path[start] === "/") start += 1;
  while (end > start && path[end - 1] === "/") end -= 1;
  return path.slice(start, end);
}

/** Whether a normalized path can name an application's stream. System logs and paths below `__ds` are not streams. */
export function isStreamPath(path: string): boolean {
  return logName.safeParse(path).success;
}

/** Whether a normalized path is a pattern of stream paths, in which only whole segments are `*` or `**`. */
function isPathPattern(pattern: string): boolean {
  const segments = pattern.split("/").map((segment) => (isWild(segment) ? "any" : segment));
  return isStreamPath(segments.join("/"));
}

import type { Routes } from "../http/lazy-app.ts";
import { errorResponses } from "../http/openapi.ts";
import {
  consistencyQuery,
  consumerName,
  consumerParams,
  cursorOf,
  deadlineQuery,
  leaseHolder,
  logParams,
  nameIn,
  naturalParameter,
} from "../http/parameters.ts";
import { Problem } from "../http/problem.ts";
import { serve } from "../http/route.ts";
import { invalidRequest } from "../http/validation.ts";
import * as z from "../http/zod.ts";
import { CONSUMER_PREFIX, consumerIn, consumerKey } from "../log/documents.ts";
import { LEASE_MS_MAX } from "../log/limits.ts";
import type { Consumer } from "../log/outcome.ts";
import type { Document } from "../log/view.ts";
import { refusalProblem } from "../routing/refusal.ts";
import {
  type Api,
  ask,
  type Consistency,
  carryOut,
  describeLog,
  found,
  newest,
  type Visit,
  visit,
} from "../routing/visit.ts";
import type { DocumentsQuery } from "../transport/protocol.ts";

/** `PUT …/logs/{log}/consumers/{consumer}`. */
export function putConsumerRoute(routes: Routes, api: Api): void {
  const operation = {
    method: "put" as const,
    path: "/v1/logs/{log}/consumers/{consumer}",
    operationId: "putConsumer",
    summary: "Move, lease or release a consumer",
    description:
      "Creates the consumer if there is none, unless the request only releases a lease (`consumer-not-found`). While there is a lease, only its holder may write. Once the lease is over, a move under it is refused, unless it takes the lease again: then give `If-Match`, as another client may have moved the position since.",
    tags: ["consumers"],
    allows: "append" as const,
    problems: [
      "log-not-found",
      "log-gone",
      "log-incomplete",
      "consumer-not-found",
      "lease-held",
      "version-mismatch",
      "beyond-tail",
    ] as const,
    params: consumerParams,
    query: z.strictObject(deadlineQuery),
    headers: versionHeaders,
    body: consumerInput,
    responses: { 200: { description: "It is written.", ...consumerAnswer }, ...errorResponses },
  };
  serve(routes, operation, async (c, { params: { log: name, consumer }, query, headers, body }) => {
    const { position = null, lease, holder = lease?.holder ?? null } = body;
    const change = {
      position,
      holder,
      leaseMs: lease?.ttl_ms ?? null,
      expectedVersion: expectedVersion(headers),
    };
    const command = { kind: "consumer", name, consumer, ...change } as const;
    const outcome = await carryOut(await visit(c, api, query.timeout_ms), command);
    if (outcome.consumer === null) throw consumerNotFound(name, consumer);
    return c.json(consumerOf(consumer, outcome.consumer), 200, { ETag: versionTag(outcome.consumer) });
  });
}

/** The body that moves, leases or releases a consumer. */
const consumerInput = z
  .strictObject({
    position: z
      .int()
      .min(0)
      .optional()
      .describe(
        "The next record that it wants. Without it, a new consumer begins at the log's earliest record.",
      ),
    lease: z
      .strictObject({
        holder: leaseHolder,
        ttl_ms: z
          .int()
          .min(0)
          .max(LEASE_MS_MAX)
          .describe("How long the lease lasts from now, by the leader's clock. 0 releases it."),
      })
      .optional()
      .describe("Takes, prolongs or releases the lease."),
    holder: leaseHolder
      .optional()
      .describe(
        "The holder of the lease under which the position moves. Not with `lease`, which names it too.",
      ),
  })
  .refine(({ position, lease }) => position !== undefined || lease !== undefined, "needs position or lease")
  .refine(
    ({ lease, holder }) => lease === undefined || holder === undefined,
    "takes lease or holder, not both",
  )
  .openapi("ConsumerInput", { example: { lease: { holder: "worker-1", ttl_ms: 30000 } } });

/** The version of a consumer that a write expects. */
const versionHeaders = z.object({
  "if-match": z
    .string()
    .regex(/^"[1-9][0-9]{0,15}"$/, "must be one version: the ETag of the consumer")
    .transform((tag) => Number(tag.slice(1, -1)))
    .refine(Number.isSafeInteger, "must be at most 2^53 - 1")
    .optional()
    .openapi({ type: "string", description: "Only if this is its version (its `ETag`)." }),
  "if-none-match": z.literal("*").optional().describe("Only if there is no such consumer."),
});

/** The version that a write expects. 0: the consumer must not exist. Null: any version. Throws the problem `invalid-request`. */
function expectedVersion({
  "if-match": version,
  "if-none-match": none,
}: z.infer<typeof versionHeaders>): number | null {
  if (version !== undefined && none !== undefined) {
    throw invalidRequest("header", [{ path: ["if-none-match"], message: "contradicts If-Match: give one" }]);
  }
  return none === undefined ? (version ?? null) : 0;
}

/** `GET …/logs/{log}/consumers/{consumer}`. */
export function getConsumerRoute(routes: Routes, api: Api): void {
  const operation = {
    method: "get" as const,
    path: "/v1/logs/{log}/consumers/{consumer}",
    operationId: "getConsumer",
    summary: "A consumer's position and lease",
    tags: ["consumers"],
    allows: "read" as const,
    problems: ["log-not-found", "log-gone", "consumer-not-found"] as const,
    params: consumerParams,
    query: z.strictObject(consistencyQuery),
    responses: { 200: { description: "The consumer.", ...consumerAnswer }, ...errorResponses },
  };
  serve(routes, operation, async (c, { params: { log, consumer }, query }) => {
    const at = await visit(c, api, query.timeout_ms);
    const document = await consumerDocument(at, log, consumer, query);
    return c.json(documentOutput(document), 200, {
      "Cache-Control": "no-store",
      ETag: versionTag(document),
    });
  });
}

const example = {
  name: "billing",
  position: 0,
  version: 7,
  lease: { holder: "worker-1", until: 1767225630000 },
};

export const consumerOutput = z
  .object({
    name: z.string().describe("The consumer's name."),
    position: z.int().min(0).describe("The next record that it wants."),
    version: z
      .int()
      .min(1)
      .describe(
        "The version grows with each write. It serves as `If-Match` of the next write, as a fencing token for the lease, and as a `min_index`.",
      ),
    lease: z
      .object({
        holder: z.string().describe("The worker that has the lease."),
        until: z.int().describe("The end of the lease, ms since the epoch, on the leader's clock."),
      })
      .nullable()
      .describe("The holder, and until when. A lease that is over is shown until the next write."),
  })
  .openapi("Consumer", { example });

type ConsumerOutput = z.infer<typeof consumerOutput>;

/** A consumer's version, for `If-Match` (RFC 9110 §8.8.3). */
const versionTag = ({ version }: Pick<Consumer, "version">): string => `"${version}"`;

function consumerOf(name: string, { position, version, lease }: Consumer): ConsumerOutput {
  return { name, position, version, lease: lease && { holder: lease.holder, until: lease.until } };
}

/** The consumer in one of a log's documents. */
function documentOutput(document: Document): ConsumerOutput {
  return consumerOf(document.key.slice(CONSUMER_PREFIX.length), consumerIn(document));
}

/** The answer of the routes of one consumer. */
const consumerAnswer = {
  headers: {
    ETag: {
      description: "The version, for `If-Match` of the next write.",
      schema: { type: "string" as const },
    },
  },
  content: { "application/json": { schema: consumerOutput } },
};

const listQuery = z.strictObject({
  ...consistencyQuery,
  limit: naturalParameter(1, 1_000)
    .default(100)
    .openapi({ description: "The most consumers in a page.", default: 100 }),
  cursor: z.string().optional().describe("The `cursor` of the page before."),
});

const consumersOutput = z
  .object({
    consumers: z.array(consumerOutput),
    cursor: z.string().nullable().describe("Asks for the next page; null on the last one."),
  })
  .openapi("Consumers", { example: { consumers: [example], cursor: null } });

/** `GET …/logs/{log}/consumers`. */
export function listConsumersRoute(routes: Routes, api: Api): void {
  const operation = {
    method: "get" as const,
    path: "/v1/logs/{log}/consumers",
    operationId: "listConsumers",
    summary: "A log's consumers",
    tags: ["consumers"],
    allows: "read" as const,
    problems: ["log-not-found", "log-gone"] as const,
    params: logParams,
    query: listQuery,
    responses: {
      200: {
        description: "Consumers, in the order of their names.",
        content: { "application/json": { schema: consumersOutput } },
      },
      ...errorResponses,
    },
  };
  serve(routes, operation, async (c, { params, query: { limit, cursor, ...options } }) => {
    const after = cursor === undefined ? null : consumerKey(nameIn(cursor, consumerName));
    // One extra consumer shows whether a next page exists.
    const asked = { prefix: CONSUMER_PREFIX, after, limit: limit + 1 };
    const at = await visit(c, api, options.timeout_ms);
    const documents = await consumerDocuments(at, params.log, asked, options);
    const consumers = documents.slice(0, limit).map(documentOutput);
    const last = documents.length > limit ? consumers.at(-1) : undefined;
    return c.json({ consumers, cursor: last === undefined ? null : cursorOf(last.name) }, 200);
  });
}

const deleteQuery = z.strictObject({
  ...deadlineQuery,
  holder: leaseHolder
    .optional()
    .openapi({ description: "The holder of the lease, if there is one.", example: "worker-1" }),
});

const deleteHeaders = versionHeaders.pick({ "if-match": true });

/** `DELETE …/logs/{log}/consumers/{consumer}`. */
export function deleteConsumerRoute(routes: Routes, api: Api): void {
  const operation = {
    method: "delete" as const,
    path: "/v1/logs/{log}/consumers/{consumer}",
    operationId: "deleteConsumer",
    summary: "Delete a consumer",
    description:
      "While there is a lease, only its holder may delete the consumer. If another write comes in between, it is not deleted (`version-mismatch`).",
    tags: ["consumers"],
    allows: "append" as const,
    problems: [
      "log-not-found",
      "log-gone",
      "log-incomplete",
      "consumer-not-found",
      "lease-held",
      "version-mismatch",
    ] as const,
    params: consumerParams,
    query: deleteQuery,
    headers: deleteHeaders,
    responses: { 204: { description: "It is deleted." }, ...errorResponses },
  };
  serve(routes, operation, async (c, { params, query, headers }) => {
    const { log: name, consumer } = params;
    const { timeout_ms, holder = null } = query;
    const at = await visit(c, api, timeout_ms);
    const document = await consumerDocument(at, name, consumer, { timeout_ms, ...newest });
    const { version: present } = document;
    if ((expectedVersion(headers) ?? present) !== present)
      throw refusalProblem({ reason: "version-mismatch", version: present }, name);
    const version = await released(at, name, consumer, holder, document);
    const deletion = { kind: "document", name, value: null, expectedVersion: version } as const;
    // If this request has released the lease, that change must not get its own deletion refused as `overtaken`.
    const call = version === present ? at.call : { ...at.call, beganAt: null };
    await carryOut({ ...at, call }, { ...deletion, key: document.key });
    return c.body(null, 204);
  });
}

/**
 * Releases the lease, if there is one, and returns the consumer's version. Only the leader's clock tells whether a lease is in
 * force, and a deletion does not check the lease. A release checks it: the leader allows a release only to the holder.
 */
async function released(
  at: Visit,
  name: string,
  consumer: string,
  holder: string | null,
  document: Document,
): Promise<number> {
  const { lease, version } = consumerIn(document);
  if (lease === null) return version;
  const release = { kind: "consumer", name, consumer, position: null, holder, leaseMs: 0 } as const;
  const outcome = await carryOut(at, { ...release, expectedVersion: version });
  // Another client has deleted the consumer meanwhile.
  if (outcome.consumer === null) throw consumerNotFound(name, consumer);
  return outcome.consumer.version;
}

/** Some of a log's consumers, in the order of their names. Throws the problems of `describeLog`. */
async function consumerDocuments(
  visit: Visit,
  name: string,
  asked: Pick<DocumentsQuery, "prefix" | "after" | "limit">,
  options: Consistency,
): Promise<readonly Document[]> {
  const { index } = await describeLog(visit, name, options, false);
  // The first answer had the requested consistency, and `min_index` keeps the second answer from being older.
  const later = { consistency: "local", min_index: index } as const;
  const answer = await ask(visit, { kind: "documents", name, ...asked }, later);
  return found(answer, name).documents;
}

/** One of a log's consumers. Throws the problem `consumer-not-found`, and those of `describeLog`. */
async function consumerDocument(
  visit: Visit,
  name: string,
  consumer: string,
  options: Consistency,
): Promise<Document> {
  const key = consumerKey(consumer);
  const [document] = await consumerDocuments(visit, name, { prefix: key, after: null, limit: 1 }, options);
  // Of all keys that begin with a name, the name itself is the first.
  if (document?.key === key) return document;
  throw consumerNotFound(name, consumer);
}

function consumerNotFound(name: string, consumer: string): Problem {
  return new Problem("consumer-not-found", `The log ${name} has no consumer ${consumer}.`);
}

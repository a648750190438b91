import type { Context } from "hono";
import { type Action, assertAllowed, type Grant } from "../../protocol/auth/grant.ts";
import { clusterNameFrom } from "../../protocol/http/cluster-name.ts";
import { TIMEOUT_MS } from "../../protocol/http/parameters.ts";
import { decodeText, parseJson } from "../../protocol/http/parse-json.ts";
import { Problem } from "../../protocol/http/problem.ts";
import type * as z from "../../protocol/http/zod.ts";
import { targetsOf } from "../../protocol/subscriptions/configuration.ts";
import { subscriptionId } from "../../protocol/subscriptions/input.ts";
import {
  type CallerKeys,
  type Creation,
  type HandlerOperation,
  isChange,
  type Operation,
  type TenantOperation,
} from "../../protocol/subscriptions/operation.ts";
import { Refusal } from "../../protocol/subscriptions/refusal.ts";
import type { Subscription } from "../../protocol/subscriptions/state.ts";
import { chargedTenant, claimsOf } from "../../protocol/subscriptions/tokens.ts";
import { TransportError } from "../../protocol/transport/transport-error.ts";
import { limitReached, outcomeUnknown, withLimit } from "../../routing/attempts.ts";
import type { Api } from "../../routing/context.ts";
import { dispatcherOf } from "../../routing/jurisdiction.ts";
import { backendOf, Store } from "../../routing/subscription-store.ts";
import { assertConfigured, authenticate } from "../auth/auth.ts";
import { credentialInHeader } from "../auth/credential.ts";
import { readBody } from "../http/body.ts";
import { type AppEnv, callOf, contextOf } from "../http/request-context.ts";

/** How long an operation may take, ms: it reads and writes, and may repeat both. */
const operationTimeoutMs = 30_000;

/** A body has room for an acknowledgement of each stream that a subscription may have. */
const bodyBytesMax = 2_097_152;

/** A body, checked by `schema`. Throws `INVALID_REQUEST`, and the problems of `readBody`. */
export async function jsonBody<T extends z.ZodType>(c: Context<AppEnv>, schema: T): Promise<z.output<T>> {
  const bytes = await readBody(c.req.raw, bodyBytesMax);
  return parsed(schema, parseJson(decodeText(bytes)), "body");
}

/**
 * Sends an operation to the dispatcher, and returns its answer. `tenant` defaults to the caller's
 * tenant.
 */
export async function operate(
  c: Context<AppEnv>,
  api: Api,
  operation: Operation | HandlerOperation,
  tenant = c.get("tenant") ?? "",
): Promise<Response> {
  const { call, shard } = await contextOf(c, api, TIMEOUT_MS);
  const dispatcher = dispatcherOf(c.env, shard);
  const aheadMs =
    isChange(operation) || operation.kind === "change-handler"
      ? await readFromDispatcher("clock", dispatcher.clockAheadMs(api.world.now))
      : null;
  const paid: TenantOperation = { ...operation, tenant };
  const dated =
    aheadMs === null || call.beganAt === null ? paid : { ...paid, beganAt: call.beganAt + aheadMs };
  try {
    return await dispatcher.ask("operation", dated, operationTimeoutMs);
  } catch (cause) {
    if (!(cause instanceof TransportError)) throw cause;
    if (cause.refusal === "account-limit") throw limitReached(cause.limit);
    throw withLimit(outcomeUnknown(cause), cause.limit);
  }
}

/** Awaits a read from the dispatcher. If it fails, nothing has changed. Throws the problems `unavailable` and `account-limit`. */
async function readFromDispatcher<T>(what: string, reading: Promise<T>): Promise<T> {
  try {
    return await reading;
  } catch (cause) {
    if (!(cause instanceof TransportError)) throw cause;
    if (cause.limit !== undefined) throw limitReached(cause.limit);
    throw new Problem("unavailable", `The ${what} of the subscriptions could not be read in time.`, {
      cause,
    });
  }
}

/** The stored subscriptions. */
export function storeOf(c: Context<AppEnv>, api: Api): Store {
  return new Store(backendOf(api, () => callOf(c, api.world, TIMEOUT_MS)));
}

/** A value of a request, checked by `schema`. Throws `INVALID_REQUEST`. */
export function parsed<T extends z.ZodType>(schema: T, value: unknown, where: string): z.output<T> {
  const { data, success, error } = schema.safeParse(value);
  if (success) return data;
  const [issue] = error.issues;
  const at = [where, ...(issue?.path ?? [])].join(".");
  throw new Refusal("INVALID_REQUEST", `${at}: ${issue?.message ?? "is not valid"}`);
}

/**
 * Checks that the request's token allows `action` on all of these streams; for a pattern, on all streams with its prefix. Without
 * targets, the token must allow the action on some streams. Throws the problems `unauthorized`, `forbidden` and `misconfigured`.
 */
export async function authorizeTargets(
  c: Context<AppEnv>,
  action: Action,
  targets: readonly string[],
): Promise<Grant> {
  const grant = await authenticate(c, credentialInHeader(c));
  assertAllAllowed(grant, action, targets);
  return grant;
}

type Owner = Pick<Creation, "prefix" | "limits" | "isOnBehalf">;

/**
 * The tenant of a new subscription: that of the token, or the `named` one. `names` are the subscription's id and targets. Throws the
 * problem `forbidden`, and `INVALID_REQUEST`.
 */
export function ownerOf(
  { prefix, limits }: Grant,
  named: Owner | undefined,
  names: readonly string[],
): Owner {
  if (named === undefined) return { prefix, limits };
  if (prefix !== "" || limits !== undefined)
    throw new Problem("forbidden", "Only a token without a prefix and without limits may name a tenant.");
  const foreign = names.find((name) => !name.startsWith(named.prefix));
  if (foreign === undefined) return { ...named, isOnBehalf: true };
  throw new Refusal("INVALID_REQUEST", `body.tenant.prefix: ${foreign} does not begin with it`);
}

/**
 * The full id of the subscription in the path. It begins with the prefix of the tokens that may use it, as a log's name does. So
 * tokens for different logs never get in each other's way. A token may leave its prefix out. Throws `INVALID_REQUEST`.
 */
export function idOf(c: Context<AppEnv>, { prefix }: Grant): string {
  const id = parsed(subscriptionId, c.req.param("id"), "id");
  return id.startsWith(prefix) ? id : parsed(subscriptionId, prefix + id, "id");
}

/**
 * The id of the subscription in the path, if the request's token allows `action` on all its streams. For a token without a
 * prefix, the subscription is not read. Throws as `authorizeTargets`.
 */
export async function authorizeSubscription(c: Context<AppEnv>, api: Api, action: Action): Promise<string> {
  const grant = await authorizeTargets(c, action, []);
  const id = idOf(c, grant);
  const stored = grant.prefix === "" ? null : await storeOf(c, api).get(id);
  if (stored !== null) assertAllAllowed(grant, action, targetsIn(stored.subscription));
  return id;
}

/** What a token must cover for a subscription: its pattern's beginning, and the streams that are linked by name. */
export function targetsIn({ configuration, links }: Subscription): readonly string[] {
  const paths = links.filter(({ isExplicit }) => isExplicit).map(({ path }) => path);
  return [...targetsOf(configuration), ...paths];
}

function assertAllAllowed(grant: Grant, action: Action, targets: readonly string[]): void {
  for (const target of [grant.prefix, ...targets]) assertAllowed(grant, action, target);
}

/**
 * Checks that a request has a wake's token for the subscription in its path, before its body is read. All other requests get the
 * same answer, whether or not the subscription exists, and wake nothing. The dispatcher decides whether the token's wake is still
 * in flight.
 */
export async function bearerIn(c: Context<AppEnv>, api: Api, known: KnownKeys) {
  assertConfigured(c.env);
  const name = parsed(subscriptionId, c.req.param("id"), "id");
  const token = credentialInHeader(c)?.token ?? "";
  const secret = token === "" ? null : await known.secret(c);
  const claims = secret === null ? null : await claimsOf(token, secret);
  // A worker may leave the prefix out of the id in the path.
  if (!claims?.sub.endsWith(name))
    throw new Refusal("TOKEN_INVALID", "The request carries no token of this subscription.");
  const tenant = chargedTenant(claims, api.world.now());
  await c.get("admit")?.(c, tenant);
  return { id: claims.sub, token, tenant };
}

/** How long an isolate keeps a cluster's keys, ms. During this time the isolate may not know of a new key. */
const keptMs = 60_000;

/** How soon a cluster that had no secret is asked again, ms: a worker may have claimed a wake since then. */
const noSecretMs = 1_000;

/**
 * The cluster's keys, as this isolate last saw them. Anyone may ask for them. So a request wakes no node, and reaches the
 * dispatcher at most once a minute. They are kept by the cluster's name, because an isolate can outlive a change of `CLUSTER`.
 */
export class KnownKeys {
  readonly #api: Api;
  readonly #known = new Map<string, { readonly keys: CallerKeys; readonly at: number }>();

  constructor(api: Api) {
    this.#api = api;
  }

  /** The keys, at most `ageMs` old. Throws the problem `unavailable`. */
  async of(c: Context<AppEnv>, ageMs: number = keptMs): Promise<CallerKeys> {
    const cluster = clusterNameFrom(c.env);
    const now = this.#api.world.now();
    const known = this.#known.get(cluster);
    if (known !== undefined && now < known.at + ageMs) return known.keys;
    // While this request asks, other requests get the old keys.
    if (known !== undefined) this.#known.set(cluster, { ...known, at: now });
    return readFromDispatcher("keys", this.#ask(c, now));
  }

  /** The secret of worker tokens; null: there is no such token yet. */
  async secret(c: Context<AppEnv>): Promise<string | null> {
    return (await this.of(c)).secret ?? (await this.of(c, noSecretMs)).secret;
  }

  /** Drops the cluster's keys, because they may have just changed. */
  forget(c: Context<AppEnv>): void {
    this.#known.delete(clusterNameFrom(c.env));
  }

  async #ask(c: Context<AppEnv>, now: number): Promise<CallerKeys> {
    const { shard } = await contextOf(c, this.#api, TIMEOUT_MS);
    const keys = await dispatcherOf(c.env, shard).read<CallerKeys>("keys", TIMEOUT_MS);
    this.#known.set(shard.name, { keys, at: now });
    return keys;
  }
}

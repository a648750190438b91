import type { Context } from "hono";
import { type Action, allows, assertAllowed, authenticate, type Grant } from "../../http/auth/auth.ts";
import { credentialInHeader } from "../../http/auth/credential.ts";
import type { AppEnv } from "../../http/env.ts";
import { clusterNameIn } from "../../http/scope.ts";
import type { Api } from "../../routing/visit.ts";
import { targetsOf } from "./configuration.ts";
import { subscriptionParams } from "./input.ts";
import { documentsOf, parsed, subscriptionInPath } from "./request.ts";
import type { Subscription } from "./state.ts";
import { Store } from "./store.ts";

/**
 * Checks that the request's token allows `action` on all of these streams; for a pattern, on all streams with its
 * prefix. Without any, it must allow the action on some streams. Throws the problems `unauthorized`, `forbidden` and
 * `auth-not-configured`.
 */
export async function authorizeTargets(
  c: Context<AppEnv>,
  action: Action,
  targets: readonly string[],
): Promise<Grant> {
  const grant = await authenticate(c, credentialInHeader(c));
  assertAllAllowed(c, grant, action, targets);
  return grant;
}

/**
 * A subscription's id begins with the prefix of the tokens that may use it, as a log's name does. So tokens for different logs never get in
 * each other's way. A token may leave its prefix out.
 */
export function idOf({ prefix }: Grant, id: string): string {
  return parsed(subscriptionParams.id, id.startsWith(prefix) ? id : prefix + id, "id");
}

/**
 * The id of the subscription in the path, if the request's token allows `action` on all that it has. A token for all streams needs no look
 * at them. Throws as `authorizeTargets`.
 */
export async function authorizeSubscription(c: Context<AppEnv>, api: Api, action: Action): Promise<string> {
  const grant = await authenticate(c, credentialInHeader(c));
  assertAllAllowed(c, grant, action, []);
  const id = idOf(grant, subscriptionInPath(c));
  const stored = grant.prefix === "" ? null : await new Store(documentsOf(c, api)).get(id);
  if (stored !== null) assertAllAllowed(c, grant, action, targetsIn(stored.subscription));
  return id;
}

/** The subscriptions that the request's token may read, by id. Throws as `authorizeTargets`. */
export async function readableSubscriptions(c: Context<AppEnv>, api: Api): Promise<readonly Subscription[]> {
  const grant = await authenticate(c, credentialInHeader(c));
  assertAllAllowed(c, grant, "read", []);
  const mayRead = (target: string): boolean => allows(grant, "read", clusterNameIn(c), target);
  const stored = await new Store(documentsOf(c, api)).all(grant.prefix);
  return stored.map(({ subscription }) => subscription).filter((one) => targetsIn(one).every(mayRead));
}

/** What a token must cover for a subscription: its pattern's beginning, and the streams that are linked by name. */
function targetsIn({ configuration, links }: Subscription): readonly string[] {
  const paths = links.filter(({ isExplicit }) => isExplicit).map(({ path }) => path);
  return [...targetsOf(configuration), ...paths];
}

function assertAllAllowed(
  c: Context<AppEnv>,
  grant: Grant,
  action: Action,
  targets: readonly string[],
): void {
  for (const target of [grant.prefix, ...targets]) assertAllowed(grant, action, clusterNameIn(c), target);
}

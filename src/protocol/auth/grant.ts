// What a caller may do. Every kind of credential is reduced to a `Grant`. The Worker checks it for each HTTP
// request, and a node checks it for each request in a session.

import type { CallRate } from "../../log/call-rate.ts";
import type { TenantLimits } from "../../log/metadata.ts";
import { ProblemError } from "../http/problem.ts";

/** What a caller may do. Return this from your own `authorize` function. */
export interface Permissions {
  /**
   * `create` creates logs under names that were never used, with no settings but a media type. Together with
   * `read`, `consume` changes consumers, and `append` fences logs. `close` closes logs for good. `call` and
   * `state` give what a handler's option `expose` lists. `admin` configures, forks, trims, deletes and
   * recreates logs, and manages the cluster. It includes `create`, `consume` and `close`, but no other
   * action. A fork needs `read` on its source.
   * With `call`, `read` and `append` on all logs, a caller can call any handler with any record.
   */
  readonly actions: readonly (
    | "read"
    | "append"
    | "create"
    | "consume"
    | "close"
    | "call"
    | "state"
    | "admin"
  )[];
  /** The permissions apply to logs whose names begin with this prefix. Use `""` for all logs. */
  readonly prefix: string;
  /**
   * The user's id, of up to 200 characters after `encodeId`. A handler gets it as a call's `caller`. Use null
   * only for a caller whom you trust, because one without a subject can use up the share of all users with
   * its prefix. If a user has two prefixes, give the subject for both. Users without a subject share their
   * call ids. A longer id gets `forbidden`.
   */
  readonly subject: string | null;
  /**
   * When the permissions expire, in ms since the epoch. Requests then get 401, and sessions and event
   * streams end. By default, or with null, they never expire.
   */
  readonly expiresAt?: number | null;
  /** Limits that all logs with this prefix share, such as `{ bytes: 1e9 }`: see docs/guides/tokens.md. */
  readonly limits?: Partial<TenantLimits>;
  /**
   * How fast the `subject` may call handlers. It does not apply without a subject, or with `append`. Fields
   * that you omit keep their defaults. An invalid one fails the request with `misconfigured`.
   * @example { callsPerSecond: 30, bytesPerSecond: 8_192 }
   */
  readonly callRate?: Partial<CallRate>;
}

export type Action = Permissions["actions"][number];

/** The permissions of a caller: `actions`, on logs whose name begins with `prefix`. */
export interface Grant extends Omit<Permissions, "subject"> {
  readonly subject?: string | undefined;
  readonly expiresAt: number | null;
  readonly limits?: TenantLimits;
  readonly callRate?: CallRate;
}

/** The permissions of an administrator. */
export const adminGrant: Grant = {
  actions: ["read", "append", "create", "consume", "close", "call", "state", "admin"],
  prefix: "",
  expiresAt: null,
};

const includedInAdmin: readonly Action[] = ["create", "consume", "close"];

const hasAction = ({ actions }: Grant, action: Action): boolean =>
  actions.includes(action) || (includedInAdmin.includes(action) && actions.includes("admin"));

export function allows(grant: Grant, action: Action, log: string): boolean {
  return hasAction(grant, action) && log.startsWith(grant.prefix);
}

/** Throws the problem `forbidden` unless the grant allows the action on this log. */
export function assertAllowed(grant: Grant, action: Action, log: string): void {
  if (!allows(grant, action, log)) throw new ProblemError("forbidden", whyForbidden(grant, action, log));
}

/**
 * A fork shows its source's records, so its creator must be allowed to read the source. The route has already
 * checked `admin` on the fork's own name. A later read needs `read` only on the fork's name. Throws the
 * problem `forbidden`.
 */
export function assertMayFork(grant: Grant, source: string): void {
  assertAllowed(grant, "read", source);
}

/** Explains why a grant does not cover a request. */
function whyForbidden(grant: Grant, action: Action, log: string): string {
  const allowed = grant.actions.map((one) => `"${one}"`).join(" and ") || "nothing";
  if (!hasAction(grant, action)) return `The token does not allow "${action}", only ${allowed}.`;
  const only = `The token is only for logs whose names begin with "${grant.prefix}".`;
  return log === "" ? `${only} This request needs a token for all logs.` : only;
}

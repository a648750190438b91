import type { Context } from "hono";
import type { Limits } from "../log/documents.ts";
import { type AdmittingVars, asksForToken } from "./auth/asks-for-token.ts";
import type { Problem } from "./problem.ts";

/** The bindings of the Worker; docs/reference/variables.md explains the variables, and has their defaults. */
export interface Env extends AdmittingVars {
  readonly NODES: DurableObjectNamespace;
  /** The Durable Object that delivers the wakes of subscriptions. */
  readonly DELIVERERS: DurableObjectNamespace;
  /** The name of this Worker's cluster; `main` by default. */
  readonly CLUSTER?: string;
  /** Regions (location hints) of the cluster, separated by commas: node k lives in the k-th. */
  readonly REGIONS?: string;
  /** Where all objects of this Worker must be: `eu`, `us`, or empty for anywhere. */
  readonly JURISDICTION?: string;
  /** How many Raft groups share the logs. It counts only at the bootstrap. */
  readonly GROUPS?: string;
  readonly ELECTION_TIMEOUT_MS?: string;
  /** See `isDistant`. */
  readonly DISTANT?: string;
  readonly TENANT_SHARE?: string;
  /** The required claims `iss` and `aud` of signed tokens. */
  readonly JWT_ISSUER?: string;
  readonly JWT_AUDIENCE?: string;
  /** The claim that holds `actions` and `prefix`, if they are not top-level claims. */
  readonly JWT_CLAIM?: string;
  /** Web origins whose pages may use the API, separated by commas, or `*`. */
  readonly CORS_ORIGINS?: string;
  /** "on": `/mcp` serves the Model Context Protocol. */
  readonly MCP?: string;
  /** "on": a log may be public. */
  readonly PUBLIC_LOGS?: string;
  /** The bucket of the archive, if there is one. */
  readonly ARCHIVE?: R2Bucket;
  /** Where scheduled backups go. */
  readonly BACKUPS?: R2Bucket;
  /** How many backups are kept in `BACKUPS`. */
  readonly BACKUPS_KEEP?: string;
  /** The share of the requests that are written to the Worker's log: 0 to 1. */
  readonly LOG_REQUESTS?: string;
  /** "on" only if the local start script sets it: then, without a secret, every request is allowed. */
  readonly LOCAL?: string;
  /** The mount is not a variable. It is set for each request if this app is part of another one. */
  readonly mount?: Mount;
}

export function isLocal(env: Pick<Env, "LOCAL">): boolean {
  return env.LOCAL === "on";
}

/** Whether every request is allowed: on a local cluster without tokens or a login of its own. */
export function isOpen(env: Env): boolean {
  return isLocal(env) && !asksForToken(env) && env.mount?.authorize === undefined;
}

/** The runtime's context of a request. Hono throws if the app's caller gave it none. */
export function executionOf(c: Context): ExecutionContext | undefined {
  try {
    return c.executionCtx as ExecutionContext;
  } catch {
    return undefined;
  }
}

/** The path that leads to this app: `""`, or `/log` if it is part of another one. */
export function prefixOf({ mount }: Env): string {
  return mount?.prefix ?? "";
}

/** The Hono environment of the Worker's routes. */
export interface AppEnv {
  Bindings: Env;
  Variables: {
    /** The trace of a request that is written to the Worker's log. */
    traceparent?: string;
    /** The prefix of the caller's token, once the token is checked. */
    tenant?: string;
    /** The limits in that token. */
    limits?: Limits | undefined;
    /** Only for a stranger: the answer, unless the log is public. See `authorizeReader`. */
    refusal?: Problem;
    /** Holds the request until its tenant's share allows it. */
    admit?: (c: Context<AppEnv>, tenant: string) => Promise<void>;
    /** When `admit` began to hold the request, ms since the epoch. */
    heldSince?: number;
  };
}

/** What a caller may do, as a site's own `authorize` says it. */
export interface Permissions {
  /**
   * `append` also closes and fences logs, and moves consumers. `admin` creates, trims and deletes logs, and manages
   * the cluster. No action includes another.
   */
  readonly actions: readonly ("read" | "append" | "admin")[];
  /** The permissions are for logs whose names begin with this prefix; `""`: for all logs. */
  readonly prefix: string;
  /** When the permissions end, ms since the epoch; by default, or null: never. Sessions and event streams end then. */
  readonly expiresAt?: number | null;
  /** What all logs with this prefix may use together, such as `{ bytes: 1e9 }`: see docs/guides/tenants.md. */
  readonly limits?: Partial<Limits>;
}

/** How this app is part of another one. */
interface Mount {
  /** The path that leads to this app: `/log`; `""` for the root. */
  readonly prefix: string;
  /** The rest of the request's path; by default the whole path. */
  readonly path?: string;
  /** The request comes from the Worker's own code or a service binding, so its address means nothing to others. */
  readonly isInternal?: boolean;
  /** Replaces signed tokens. Null: the caller is not known. */
  readonly authorize?: (request: Request) => Promise<Permissions | null>;
}

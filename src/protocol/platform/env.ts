import { type AdmittingVars, asksForToken } from "../auth/asks-for-token.ts";
import type { Permissions } from "../auth/grant.ts";

/** The bindings of the Worker; docs/reference/variables.md explains the variables, and has their defaults. */
export interface Env extends AdmittingVars {
  readonly TIMBERLINE_NODES: DurableObjectNamespace;
  /** The Durable Objects that run handlers. A Worker without handlers needs none. */
  readonly TIMBERLINE_RUNNERS?: DurableObjectNamespace;
  /** The name of this Worker's cluster; `main` by default. */
  readonly TIMBERLINE_CLUSTER?: string;
  /** Regions (location hints) of the cluster, separated by commas: node k lives in the k-th. */
  readonly TIMBERLINE_REGIONS?: string;
  /** Where all objects of this Worker must be: `eu`, `us`, or empty for anywhere. */
  readonly TIMBERLINE_JURISDICTION?: string;
  /** How many shards share the logs. It counts only at the bootstrap. */
  readonly TIMBERLINE_SHARDS?: string;
  readonly TIMBERLINE_ELECTION_TIMEOUT_MS?: string;
  /** See `isDistant`. */
  readonly TIMBERLINE_DISTANT?: string;
  readonly TIMBERLINE_TENANT_QUOTA?: string;
  /** The required claims `iss` and `aud` of signed tokens. */
  readonly TIMBERLINE_JWT_ISSUER?: string;
  readonly TIMBERLINE_JWT_AUDIENCE?: string;
  /** The claim that holds `actions` and `prefix`, if they are not top-level claims. */
  readonly TIMBERLINE_JWT_CLAIM?: string;
  /** Web origins whose pages may use the API, separated by commas, or `*`. */
  readonly TIMBERLINE_CORS_ORIGINS?: string;
  /** "on": `/mcp` serves the Model Context Protocol. */
  readonly TIMBERLINE_MCP?: string;
  /** "on": a log may be public. */
  readonly TIMBERLINE_PUBLIC_LOGS?: string;
  /** The bucket of the archive, if there is one. */
  readonly TIMBERLINE_ARCHIVE?: R2Bucket;
  /** Where scheduled backups go. */
  readonly TIMBERLINE_BACKUPS?: R2Bucket;
  /** How many backups are kept in `TIMBERLINE_BACKUPS`. */
  readonly TIMBERLINE_BACKUPS_KEEP?: string;
  /** The share of the requests that are written to the Worker's log: 0 to 1. */
  readonly TIMBERLINE_LOG_REQUESTS?: string;
  /** "on" only if the local start script sets it: then, without a secret, every request is allowed. */
  readonly TIMBERLINE_LOCAL?: string;
  /** The mount is not a variable. It is set for each request if this app is part of another one. */
  readonly mount?: Mount;
}

export function isLocal(env: Pick<Env, "TIMBERLINE_LOCAL">): boolean {
  return env.TIMBERLINE_LOCAL === "on";
}

/** Whether every request is allowed: on a local cluster without tokens or a login of its own. */
export function isOpen(env: Env): boolean {
  return isLocal(env) && !asksForToken(env) && env.mount?.authorize === undefined;
}

/** The path that leads to this app: `""`, or `/log` if it is part of another one. */
export function prefixOf({ mount }: Env): string {
  return mount?.prefix ?? "";
}

/** How this app is part of another one. */
interface Mount {
  /** The path that leads to this app: `/log`; `""` for the root. */
  readonly prefix: string;
  /** The rest of the request's path; by default the whole path. */
  readonly path?: string;
  /** Replaces signed tokens. Null: the caller is not known. */
  readonly authorize?: (request: Request) => Promise<Permissions | null>;
}

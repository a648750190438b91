import type { AdmittingVars } from "../auth/asks-for-token.ts";

/** The variables and secrets. They need no type of the platform, so the command line can check them too. */
export interface Vars extends AdmittingVars {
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
  /** How many backups are kept in `TIMBERLINE_BACKUPS`. */
  readonly TIMBERLINE_BACKUPS_KEEP?: string;
  /** The share of the requests that are written to the Worker's log: 0 to 1. */
  readonly TIMBERLINE_LOG_REQUESTS?: string;
  /** "on" only if the local start script sets it: then, without a secret, every request is allowed. */
  readonly TIMBERLINE_LOCAL?: string;
}

export function isLocal(env: Vars): boolean {
  return env.TIMBERLINE_LOCAL === "on";
}

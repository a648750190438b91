import type { AdmittingVars } from "../auth/asks-for-token.ts";

/** The variables and secrets. This file uses no Cloudflare types, so the command line can check them too. */
export interface Vars extends AdmittingVars {
  /** The name of this Worker's cluster; `main` by default. */
  readonly TIMBERLINE_CLUSTER?: string;
  /** A comma-separated list of location hints. The first node runs in the first region, and so on. */
  readonly TIMBERLINE_REGIONS?: string;
  /** Where all objects of this Worker must be: `eu`, `us`, or empty for anywhere. */
  readonly TIMBERLINE_JURISDICTION?: string;
  /** The initial number of shards. It only applies when the cluster is first created. */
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
  /** Set to "on" to allow public logs. */
  readonly TIMBERLINE_PUBLIC_LOGS?: string;
  /** How many backups each cron trigger keeps in `TIMBERLINE_BACKUPS`. */
  readonly TIMBERLINE_BACKUPS_KEEP?: string;
  /** The fraction of requests that are written to the Worker's log, from 0 to 1. */
  readonly TIMBERLINE_LOG_REQUESTS?: string;
  /** Set to "on" when a local cluster is started. If no secret is set either, every request is allowed. */
  readonly TIMBERLINE_LOCAL?: string;
}

export function isLocal(env: Vars): boolean {
  return env.TIMBERLINE_LOCAL === "on";
}

import { requiresToken } from "../auth/asks-for-token.ts";
import type { Permissions } from "../auth/grant.ts";
import type { Vars } from "./vars.ts";
import { isLocal } from "./vars.ts";

/** The bindings of the Worker. docs/reference/variables.md explains the variablesand lists their defaults. */
export interface Env extends Vars {
  readonly TIMBERLINE_NODES: DurableObjectNamespace;
  /** The Durable Objects that run handlers. A Worker without handlers needs none. */
  readonly TIMBERLINE_RUNNERS?: DurableObjectNamespace;
  /** The bucket of the archive, if there is one. */
  readonly TIMBERLINE_ARCHIVE?: R2Bucket;
  /** Where scheduled backups go. */
  readonly TIMBERLINE_BACKUPS?: R2Bucket;
  /** Not a variable: `timberline()` sets this on each request when the API is mounted in another app. */
  readonly mount?: Mount;
}

/** Whether every request is allowed: on a local cluster without tokens or a login of its own. */
export function isAuthDisabled(env: Env): boolean {
  return isLocal(env) && !requiresToken(env) && env.mount?.authorize === undefined;
}

/** The path at which the API is mounted, such as `/log`. It is empty at the root. */
export function basePathOf({ mount }: Env): string {
  return mount?.prefix ?? "";
}

/** How the API is mounted in another app. */
interface Mount {
  /** The mount path, such as `/log`. It is empty at the root. */
  readonly prefix: string;
  /** Whether the request comes from the Worker's own code. */
  readonly isOwn?: boolean;
  /** The request's path after the prefix. Defaults to the whole path. */
  readonly path?: string;
  /** The site's own login, which replaces signed tokens. Returns null for an unknown caller. */
  readonly authorize?: (request: Request) => Promise<Permissions | null>;
}

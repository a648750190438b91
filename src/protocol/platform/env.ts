import { asksForToken } from "../auth/asks-for-token.ts";
import type { Permissions } from "../auth/grant.ts";
import type { Vars } from "./vars.ts";
import { isLocal } from "./vars.ts";

/** The bindings of the Worker; docs/reference/variables.md explains the variables, and has their defaults. */
export interface Env extends Vars {
  readonly TIMBERLINE_NODES: DurableObjectNamespace;
  /** The Durable Objects that run handlers. A Worker without handlers needs none. */
  readonly TIMBERLINE_RUNNERS?: DurableObjectNamespace;
  /** The bucket of the archive, if there is one. */
  readonly TIMBERLINE_ARCHIVE?: R2Bucket;
  /** Where scheduled backups go. */
  readonly TIMBERLINE_BACKUPS?: R2Bucket;
  /** The mount is not a variable. It is set for each request if this app is part of another one. */
  readonly mount?: Mount;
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

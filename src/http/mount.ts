import type { Limits } from "../log/documents.ts";

/** What a caller may do, as a site's own `authorize` says it. */
export interface Permissions {
  /**
   * `append` also closes and fences logs, and moves consumers. `admin` creates, trims and deletes logs, and manages
   * clusters. No action includes another.
   */
  readonly actions: readonly ("read" | "append" | "admin")[];
  /** Only for logs whose names begin with this; `""`: for all. */
  readonly prefix: string;
  /** The cluster that they are for; `main` without it, null: all. */
  readonly cluster?: string | null;
  /** When they end, ms since the epoch; without it, or null: never. Sessions and event streams end then. */
  readonly expiresAt?: number | null;
  /** What all logs with this prefix may use together, such as `{ bytes: 1e9 }`: see docs/guides/tenants.md. */
  readonly limits?: Partial<Limits>;
}

/** How this app is part of another one. */
export interface Mount {
  /** The path that leads to it: `/log`; `""` for the root. */
  readonly prefix: string;
  /** The rest of the request's path; without it all of it. */
  readonly path?: string;
  /** Replaces the tokens. Null: the caller is not known. */
  readonly authorize?: (request: Request) => Promise<Permissions | null>;
}

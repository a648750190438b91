import { testKnobs } from "../../protocol/platform/node-options.ts";

/** The Worker's variables and secrets, in the order of docs/reference/variables.md. */
export const variableNames: readonly string[] = [
  "TIMBERLINE_PLAN",
  "TIMBERLINE_CLUSTER",
  "TIMBERLINE_REGIONS",
  "TIMBERLINE_JURISDICTION",
  "TIMBERLINE_SHARDS",
  "TIMBERLINE_ELECTION_TIMEOUT_MS",
  "TIMBERLINE_LEADER_REGIONS",
  "TIMBERLINE_FOLLOW_WRITERS",
  "TIMBERLINE_TENANT_QUOTA",
  "TIMBERLINE_RETENTION",
  "TIMBERLINE_ARCHIVE_AFTER_BYTES",
  "TIMBERLINE_BACKUPS_KEEP",
  "TIMBERLINE_TRACE",
  "TIMBERLINE_LOG_REQUESTS",
  "TIMBERLINE_CORS_ORIGINS",
  "TIMBERLINE_PUBLIC_LOGS",
  "TIMBERLINE_JWKS_URL",
  "TIMBERLINE_JWT_ISSUER",
  "TIMBERLINE_JWT_AUDIENCE",
  "TIMBERLINE_JWT_CLAIM",
  "TIMBERLINE_ADMIN_TOKEN",
  "TIMBERLINE_ADMIN_TOKEN_PREVIOUS",
  "TIMBERLINE_JWT_SECRET",
  "TIMBERLINE_JWT_SECRET_PREVIOUS",
];

/** Whether a local cluster reads a variable of this name. */
export const isLocalVariable = (name: string): boolean =>
  [...variableNames, ...testKnobs, "TIMBERLINE_DISTANT"].includes(name);

import { testKnobs } from "../../protocol/platform/node-options.ts";

/** The Worker's variables and secrets, in the order of docs/reference/variables.md. */
export const variableNames: readonly string[] = [
  "PLAN",
  "CLUSTER",
  "REGIONS",
  "JURISDICTION",
  "SHARDS",
  "ELECTION_TIMEOUT_MS",
  "LEADER_REGIONS",
  "FOLLOW_WRITERS",
  "TENANT_QUOTA",
  "ARCHIVE_AFTER_BYTES",
  "BACKUPS_KEEP",
  "TRACE",
  "LOG_REQUESTS",
  "CORS_ORIGINS",
  "MCP",
  "PUBLIC_LOGS",
  "JWKS_URL",
  "JWT_ISSUER",
  "JWT_AUDIENCE",
  "JWT_CLAIM",
  "ADMIN_TOKEN",
  "ADMIN_TOKEN_PREVIOUS",
  "JWT_SECRET",
  "JWT_SECRET_PREVIOUS",
];

/** Whether a local cluster reads a variable of this name. */
export const isLocalVariable = (name: string): boolean =>
  [...variableNames, ...testKnobs, "DISTANT"].includes(name);

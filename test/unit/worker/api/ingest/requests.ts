import { SignJWT } from "jose";
import type { Answered, Harness } from "../../../../support/worker/api/harness.ts";

export const asJson = { "Content-Type": "application/json" };
export const asGzip = { "Content-Encoding": "gzip" };
export const withTokens = { TIMBERLINE_JWT_SECRET: "s".repeat(32) };

/** Sends bytes, so that the request gets no `Content-Type` by itself. */
export function ingest(api: Harness, body: string | Uint8Array, headers = {}, log = "a"): Promise<Answered> {
  return api.send("POST", `/v1/logs/${log}/ingest`, { body: new Uint8Array(Buffer.from(body)), headers });
}

export const numbered = (count: number): string[] => Array.from({ length: count }, (_, at) => `line ${at}`);

/** The headers of the tenant with the prefix `a`. */
export async function tenant(claims = {}): Promise<Record<string, string>> {
  const token = await new SignJWT({ actions: ["read", "append", "admin"], prefix: "a", ...claims })
    .setProtectedHeader({ alg: "HS256" })
    .sign(new TextEncoder().encode(withTokens.TIMBERLINE_JWT_SECRET));
  return { Authorization: `Bearer ${token}` };
}

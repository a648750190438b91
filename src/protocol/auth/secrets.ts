// A socket outlives the check of its token. So it names the secret that admitted it, and its node closes it
// once that secret is gone (decision 85).

import { fingerprintOf } from "../../log/fingerprint.ts";
import type { AdmittingVars } from "./asks-for-token.ts";

/** The current and the previous secret of each kind. */
export function secretsOf(vars: AdmittingVars, name: SecretName): readonly string[] {
  return [vars[name], vars[`${name}_PREVIOUS`]].flatMap((secret) => secret || []);
}

const secretNames = ["TIMBERLINE_ADMIN_TOKEN", "TIMBERLINE_JWT_SECRET"] as const;
type SecretName = (typeof secretNames)[number];

/** Names a secret without revealing it. Attachments hold this, so it must never change. */
export const secretIdOf = (secret: string): string =>
  fingerprintOf(new TextEncoder().encode(`secret ${secret}`));

export const secretIdsOf = (vars: AdmittingVars): readonly string[] =>
  secretNames.flatMap((name) => secretsOf(vars, name)).map(secretIdOf);

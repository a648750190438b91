/** Setting any of these variables turns authorization on. */
const admitting = [
  "TIMBERLINE_ADMIN_TOKEN",
  "TIMBERLINE_ADMIN_TOKEN_PREVIOUS",
  "TIMBERLINE_JWT_SECRET",
  "TIMBERLINE_JWT_SECRET_PREVIOUS",
  "TIMBERLINE_JWKS_URL",
] as const;

/** The variables that turn authorization on. An empty one counts as unset. */
export type AdmittingVars = { readonly [Name in (typeof admitting)[number]]?: string };

/** Whether requests need a token. */
export function requiresToken(vars: AdmittingVars): boolean {
  return admitting.some((name) => Boolean(vars[name]));
}

/** The refusals of requests about subscriptions: the protocol's names (§6, §7) and their statuses. */
export const refusalStatus = {
  INVALID_REQUEST: 400,
  WEBHOOK_URL_REJECTED: 400,
  TOKEN_INVALID: 401,
  QUOTA_EXCEEDED: 403,
  SUBSCRIPTION_NOT_FOUND: 404,
  SUBSCRIPTION_ALREADY_EXISTS: 409,
  FENCED: 409,
  ALREADY_CLAIMED: 409,
  NO_PENDING_WORK: 409,
  INVALID_OFFSET: 409,
} as const;

export type RefusalCode = keyof typeof refusalStatus;

/** A request that ends in a refusal of the protocol's own form (§7.1, §7.2). */
export class Refusal extends Error {
  readonly code: RefusalCode;
  /** With `ALREADY_CLAIMED`: the holder of the lease (null: it has no name), and its wake. */
  readonly members: { readonly current_holder?: string | null; readonly generation?: number };

  constructor(code: RefusalCode, message: string, members: Refusal["members"] = {}) {
    super(message);
    this.code = code;
    this.members = members;
  }
}

/** The refusal of a request about a wake that is over (§7.3). */
export const fenced = (): Refusal => new Refusal("FENCED", "This wake is not the one in flight any more.");

export function notFound(id: string): Refusal {
  return new Refusal("SUBSCRIPTION_NOT_FOUND", `There is no subscription ${id}.`);
}

/** Problems for which the protocol has a name. */
const invalid: readonly string[] = ["invalid-request", "invalid-body"];

/** The name of a kind of problem, as the code of a refusal. */
export function problemCode(name: string): string {
  return invalid.includes(name) ? "INVALID_REQUEST" : name.replaceAll("-", "_").toUpperCase();
}

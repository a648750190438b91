/** Whose share some work or memory counts against. Requests and the contexts of sockets are senders. */
export interface Sender {
  /** The prefix of the grant. It is absent or empty if the grant is for all logs. */
  readonly tenant?: string;
  /** The user within that tenant. A sender without one is only bound by the tenant's share. */
  readonly subject?: string | undefined;
}

/** A key for maps. Two tenants may give their users the same subjects. */
export const keyOfSender = ({ tenant = "", subject = "" }: Sender): string =>
  `${tenant.length} ${tenant}${subject}`;

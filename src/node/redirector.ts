// A redirector is a former member without its rows. It remains only to point Workers to the current members.
// A node becomes one when it is decommissioned (`tasks/decommissioner.ts`), or when it is set up again after
// it has lost its storage (`leaveRedirectors`).
//
// A redirector must stay out of Raft, because it has forgotten its votes and entries. A member that missed
// the removal still counts it as a voter, and together they could form a second majority.

import { type Identity, isMember } from "../raft/configuration.ts";
import type { BootState } from "./database/node-tables.ts";
import type { Host } from "./host.ts";

export const isRedirector = ({ id, configuration }: Identity): boolean =>
  id < configuration.nextId && !isMember(configuration, id);

/** Marks a node's stored state as removed, so that the node takes no part in consensus. */
export const bootStateAsRemoved = (boot: BootState): BootState => ({
  ...boot,
  hardState: { ...boot.hardState, isRemoved: true },
});

/**
 * Deletes some of a node's rows, and sets the alarm to continue. The redirector starts once none are left.
 *
 * The object is never without an identity. Otherwise a late `prepare` could make it a voter again.
 */
export function becomeRedirector(host: Host, identity: Identity): void {
  const { storage } = host;
  storage.emptying(identity, () => {
    if (storage.reset(identity)) storage.start();
    else host.wakeAt(host.now());
  });
}

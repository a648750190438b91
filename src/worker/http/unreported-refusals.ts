// The list of refused users comes from the nodes, but an isolate refuses requests that never reach one. So it
// tells a node with that user's next request, which costs no RPC.

import { memoize } from "../../isolate/memoize.ts";
import { keyOfSender, type Sender } from "../../isolate/sender.ts";
import type { Api } from "../../routing/context.ts";

/** At this many users, all are forgotten. One who goes on is soon noted again. */
const USERS_MAX = 1_000;

const unreportedIn = memoize((_: Api) => new Set<string>());

/** Notes that this isolate has refused a user at a limit of their own. */
export function noteRefusal(api: Api, user: Sender): void {
  const users = unreportedIn(api);
  if (users.size >= USERS_MAX) users.clear();
  users.add(keyOfSender(user));
}

/** Whether the sender was refused since the last time that this was asked. */
export const takeRefusal = (api: Api, sender: Sender): boolean =>
  sender.subject !== undefined && unreportedIn(api).delete(keyOfSender(sender));

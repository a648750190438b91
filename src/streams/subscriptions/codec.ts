import { CodecError, pack, unpack } from "../../log/packed.ts";
import type { Subscription } from "./state.ts";

/**
 * A map, so that a later version can add a member, which this one ignores. After it, a unique part that makes each
 * value different.
 */
export function encodeSubscription(subscription: Subscription): Uint8Array {
  return pack([subscription, crypto.randomUUID()]);
}

/** Decodes what `encodeSubscription` gave. Throws `CodecError`. */
export function decodeSubscription(value: Uint8Array): Subscription {
  const [subscription] = unpack(value);
  if (typeof subscription === "object" && subscription !== null && "incarnation" in subscription)
    return subscription as Subscription;
  throw new CodecError("a document is not a subscription");
}

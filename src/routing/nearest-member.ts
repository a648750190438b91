// Cloudflare gives a location only to requests from outside, so the Worker's own client has none. It finds
// out where it is by probing all members at once: the first to answer is the nearest. A wrong guess, because
// that member was down or busy, only costs time until the next one.

import { type GeoLocation, isRegion, locations } from "../protocol/platform/regions.ts";
import type { NodeAddress } from "../protocol/transport/requests.ts";

/** Probes are billed, so they follow the appends and not the clock. */
const PROBE_EVERY_APPENDS = 200;

export class NearestMember {
  #location: GeoLocation | null = null;
  #appends = 0;

  /** Called for each append, which never waits for the probes. Null until the first has been answered. */
  locate(
    members: readonly NodeAddress[],
    probe: (node: NodeAddress) => Promise<boolean>,
  ): GeoLocation | null {
    if (this.#appends++ % PROBE_EVERY_APPENDS > 0) return this.#location;
    let isFound = false;
    for (const node of members)
      void probe(node).then((isAlive) => {
        if (isFound || !isAlive || !isRegion(node.region)) return;
        isFound = true;
        this.#location = locations[node.region];
      });
    return this.#location;
  }
}

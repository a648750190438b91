/** What the simulated distance and its users agree on. */

/** The routes that control the distance are below this path. */
export const DISTANCE_PATH = "/__distance/";

/** The header that says in which region a request enters. */
export const REGION_HEADER = "Local-Region";

/**
 * The header that names the isolate of a request, within its region. A new name gives an isolate that has
 * just started.
 */
export const ISOLATE_HEADER = "Local-Isolate";

/**
 * What can be wrong with the objects of a region. `hang-in`: nothing reaches them, not even the answers to
 * their own calls. `hang-out`: nothing leaves them, so they carry out calls whose answers never come. `hang`:
 * both. `fail`: calls in both directions fail at once, and sockets break.
 */
export const regionFaults = ["hang", "hang-in", "hang-out", "fail"] as const;

export type RegionFault = (typeof regionFaults)[number];

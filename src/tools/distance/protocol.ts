/** The paths and headers that control the simulated distance. */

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
 * The faults of a region's objects:
 *
 * - `hang-in`: nothing reaches them, not even the responses to their own RPCs.
 * - `hang-out`: nothing leaves them, so they execute RPCs but the responses never arrive.
 * - `hang`: both of the above.
 * - `fail`: RPCs in both directions fail immediately, and sockets break.
 * - `slow`: each round trip takes 150 ms longer.
 * - `flaky`: three RPCs in ten fail, some after they were executed. Open sockets stay.
 */
export const regionFaults = ["hang", "hang-in", "hang-out", "fail", "slow", "flaky"] as const;

export type RegionFault = (typeof regionFaults)[number];

import { groupCounts } from "../log/slot.ts";
import type { Options } from "../raft/types.ts";
import { TENANT_SHARE, tenantShareOf } from "../transport/pace.ts";
import { ELECTION_TIMEOUT_MS } from "../transport/time.ts";
import type { ArchiveOptions } from "./archive/archiver.ts";
import type { WriterOptions } from "./chores/writers.ts";
import type { SplitOptions } from "./groups/growth.ts";

/** The defaults of the variables. wrangler.toml has the same values, and explains them. */
const defaults = {
  ELECTION_TIMEOUT_MS,
  HEARTBEAT_MS: "500",
  /** Location hints, separated by commas, the best first. */
  LEADER_REGIONS: "",
  /** "on" or "off". */
  FOLLOW_WRITERS: "on",
  WRITERS_WINDOW_MS: "10000",
  SLEEP_AFTER_MS: "1000",
  TENANT_SHARE,
  STORAGE_MAX_BYTES: "10000000000",
  GROUPS_MAX: "16",
  SPLIT_WRITES_PER_SECOND: "300",
  SPLIT_AFTER_MS: "180000",
  ARCHIVE_AFTER_BYTES: "",
  ARCHIVE_VOLUME_BYTES: "8388608",
};

/** The variables of wrangler.toml that a node reads. */
export type NodeVars = Readonly<typeof defaults>;

/** Options that are the same for all nodes. The rank of each node follows from its region. */
export interface NodeOptions extends Omit<Options, "rank" | "ranks"> {
  /** Preferred regions of the leader, the best first. */
  readonly leaderRegions: readonly string[];
  /** Whether leadership goes to where most appends enter. */
  readonly followWriters: boolean;
  readonly writers: WriterOptions;
  /** Requests that a tenant may have under way in one node, if it is alone: see `Shares`. */
  readonly requestsMax: number;
  /** The most reads among these requests. */
  readonly readersMax: number;
  /** The part of a node's time that a tenant gets while other tenants use the node too: see `Pace`. */
  readonly tenantShare: number;
  /** How many committed entries are kept for slow followers. The tail grows to twice that before it is cut. */
  readonly tailEntries: number;
  /** The same bound in bytes. */
  readonly tailBytes: number;
  /** The most dead rows that one cycle checks or removes. */
  readonly deadRowsMax: number;
  /** How large the storage of a node can get, including a reserve that records don't use. */
  readonly storageBytesMax: number;
  readonly archive: ArchiveOptions;
  readonly split: SplitOptions;
}

/** A new node takes about 100 kB. */
const storageBytesMin = 1_000_000;

/** Leadership moves to a member that carries this many windows. After a move it stays for twice as many windows. */
const writersWindows = 6;

/** Reads the options from variables. Throws if one is invalid: a node must not guess its timing. */
export function optionsFrom(given: Partial<NodeVars>): NodeOptions {
  const vars = { ...defaults, ...given };
  const electionTimeoutMs = milliseconds("ELECTION_TIMEOUT_MS", vars.ELECTION_TIMEOUT_MS);
  const heartbeatMs = milliseconds("HEARTBEAT_MS", vars.HEARTBEAT_MS);
  if (heartbeatMs * 2 > electionTimeoutMs) {
    throw new RangeError("ELECTION_TIMEOUT_MS must be at least twice HEARTBEAT_MS");
  }
  return {
    electionTimeoutMs,
    heartbeatMs,
    checkQuorum: true,
    sleepAfterMs: vars.SLEEP_AFTER_MS === "0" ? 0 : milliseconds("SLEEP_AFTER_MS", vars.SLEEP_AFTER_MS),
    inflightMax: 8,
    appendBytesMax: 524_288,
    uncommittedBytesMax: 16_777_216,
    tailEntries: 10_000,
    tailBytes: 67_108_864,
    deadRowsMax: 250,
    storageBytesMax: whole("STORAGE_MAX_BYTES", vars.STORAGE_MAX_BYTES, "bytes", storageBytesMin),
    requestsMax: 4_096,
    readersMax: 2_048,
    tenantShare: tenantShareOf(vars),
    leaderRegions: listOf(vars.LEADER_REGIONS),
    followWriters: isOn("FOLLOW_WRITERS", vars.FOLLOW_WRITERS),
    writers: writerOptions(milliseconds("WRITERS_WINDOW_MS", vars.WRITERS_WINDOW_MS)),
    archive: archiveOptions(vars),
    split: splitOptions(vars),
  };
}

function splitOptions({
  GROUPS_MAX: max,
  SPLIT_WRITES_PER_SECOND: rate,
  SPLIT_AFTER_MS: after,
}: NodeVars): SplitOptions {
  const groupsMax = groupCounts.find((count) => String(count) === max);
  if (groupsMax === undefined)
    throw new RangeError(
      `GROUPS_MAX must be one of ${groupCounts.join(", ")}, but is ${JSON.stringify(max)}`,
    );
  const writesPerSecond = whole("SPLIT_WRITES_PER_SECOND", rate, "writes");
  return { groupsMax, writesPerSecond, afterMs: milliseconds("SPLIT_AFTER_MS", after) };
}

/** A volume is read in parts, so that a page does not need all of it. */
const partBytesMax = 1_048_576;

/** A node holds two copies of a volume while it writes the volume, and a Durable Object has 128 MB of memory. */
const volumeBytesMax = 33_554_432;

function archiveOptions(vars: NodeVars): ArchiveOptions {
  const { ARCHIVE_AFTER_BYTES: after, ARCHIVE_VOLUME_BYTES: size } = vars;
  const volumeBytes = whole("ARCHIVE_VOLUME_BYTES", size, "bytes");
  if (volumeBytes > volumeBytesMax)
    throw new RangeError(`ARCHIVE_VOLUME_BYTES must be at most ${volumeBytesMax}, but is ${size}`);
  const afterBytes = after === "" ? null : whole("ARCHIVE_AFTER_BYTES", after, "bytes");
  return {
    rule: { afterBytes, afterAgeMs: null },
    volumeBytes,
    partBytes: Math.min(volumeBytes, partBytesMax),
    lookMs: 1_000,
    retryMs: 10_000,
    patrolMs: 60_000,
  };
}

function writerOptions(windowMs: number): WriterOptions {
  const coolDownMs = 2 * writersWindows * windowMs;
  return { windowMs, windows: writersWindows, share: 0.6, appendsMin: 10, coolDownMs };
}

function isOn(name: string, value: string): boolean {
  if (value === "on" || value === "off") return value === "on";
  throw new RangeError(`${name} must be "on" or "off", but is ${JSON.stringify(value)}`);
}

const milliseconds = (name: string, value: string): number => whole(name, value, "milliseconds");

function whole(name: string, value: string, unit: string, min = 1): number {
  const number = Number(value);
  if (Number.isInteger(number) && number >= min) return number;
  const least = min > 1 ? `, at least ${min},` : ",";
  throw new RangeError(`${name} must be a whole number of ${unit}${least} but is ${JSON.stringify(value)}`);
}

function listOf(value: string): readonly string[] {
  const names = value.split(",").map((name) => name.trim());
  return names.filter((name) => name !== "");
}

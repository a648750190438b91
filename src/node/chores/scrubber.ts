import { membersOf } from "../../raft/configuration.ts";
import { isIntact } from "../../raft/messages.ts";
import { type Entry, type Index, type NodeId, toIndex } from "../../raft/types.ts";
import { type Intact, type RowPlace, StorageError } from "../../storage/contract.ts";
import { hasLostRecords } from "../../storage/row.ts";
import type { QueryRequest } from "../../transport/protocol.ts";
import type { NodeParts } from "../host.ts";

/** The most rows of one check. */
const rowsMax = 16;
/** The most bytes of data in one check. A check has at least one row. */
const bytesMax = 65_536;
/** The rows of the first check after a sleep. Most wakes are for one request, and rows read are billed. */
const rowsAfterSleep = 3;
/** The time between two checks, in heartbeats. */
const everyHeartbeats = 2;
/** How long another member may take to give its copy of a row, ms. */
const copyTimeoutMs = 5_000;
/** If no member gave a copy of a row: the pause before they are asked again, ms. */
const retryMs = 10_000;
/** The most copies that are asked for at a time. */
const copiesMax = 8;

/**
 * Checks the committed rows of a node that is awake, a few at a time and repeatedly. It repairs a damaged row with the copy
 * of another member: a committed entry is the same at all of them (Log Matching, paper §5.3).
 */
export class Scrubber {
  readonly #parts: NodeParts;
  readonly #everyMs: number;
  #dueAt = 0;
  #hasSlept: boolean;
  /** The last row that was checked. Null: this instance has checked none. */
  #checked: Index | null = null;
  /** The last row of this pass. Newer rows wait for the next pass, so they don't delay the check of old rows. */
  #passEnd = toIndex(0);
  /** The damaged rows that are known, and when to ask for copies of them. */
  readonly #damaged = new Map<Index, number>();
  /**
   * Damaged rows that all other members have removed, or have kept without their records. No reader needs them, and this node
   * removes them later.
   */
  readonly #needless = new Set<Index>();
  /** How many rows were repaired. */
  repaired = 0;

  constructor(parts: NodeParts, heartbeatMs: number) {
    this.#parts = parts;
    this.#everyMs = everyHeartbeats * heartbeatMs;
    this.#hasSlept = parts.raft.state.sleepMark !== null;
  }

  /** How many damaged rows are not repaired yet. */
  get damaged(): number {
    return this.#damaged.size;
  }

  /** Notes a damaged row that a check or a reader has found. */
  found(index: Index): void {
    if (this.#damaged.has(index) || this.#needless.has(index)) return;
    this.#damaged.set(index, 0);
    const place = this.#parts.storage.placeOf(index);
    const where = place === null ? "" : describePlace(place);
    console.error(`entry ${index} is damaged here, and needs the copy of another member.${where}`);
  }

  readonly intact: Intact = (read) => {
    try {
      return read();
    } catch (error) {
      if (!(error instanceof StorageError && error.fault === "damaged-entry")) throw error;
      if (error.index === null) console.error("a read failed:", error);
      else this.found(error.index);
      return null;
    }
  };

  /** Called in each cycle. A node that sleeps reads and asks nothing. */
  review(): void {
    const { sleepMark, commitIndex } = this.#parts.raft.state;
    if (sleepMark !== null) this.#hasSlept = true;
    if (sleepMark !== null || commitIndex === 0) return;
    const now = this.#parts.now();
    if (now >= this.#dueAt) this.#check(now, commitIndex);
    if (this.#damaged.size === 0) return;
    const due = [...this.#damaged].filter(([, askAt]) => now >= askAt).slice(0, copiesMax);
    for (const [index] of due) {
      this.#damaged.set(index, now + retryMs);
      this.#askFor(index, this.#others());
    }
  }

  /** Checks the next rows. Objects are short-lived, so each instance starts at a random row. The clock is random enough. */
  #check(now: number, commitIndex: Index): void {
    const { storage, host } = this.#parts;
    this.#dueAt = now + this.#everyMs;
    const isFirst = this.#checked === null;
    const last = this.#checked ?? toIndex(Math.floor(host.now()) % commitIndex);
    const after = isFirst || last < this.#passEnd ? last : toIndex(0);
    if (isFirst || after === 0) this.#passEnd = commitIndex;
    const rows = this.#hasSlept ? rowsAfterSleep : rowsMax;
    this.#hasSlept = false;
    const { upTo, damaged } = storage.check(after, this.#passEnd, bytesMax, rows);
    this.#checked = upTo;
    for (const index of damaged) this.found(index);
    // A row may also have been removed meanwhile.
    for (const known of [this.#damaged, this.#needless])
      for (const index of known.keys())
        if (index > after && index <= upTo && !damaged.includes(index)) known.delete(index);
  }

  #others(): readonly NodeId[] {
    const { id, configuration } = this.#parts.raft.state;
    return membersOf(configuration).filter((member) => member !== id);
  }

  /**
   * Asks one member after the other, until one gives an intact copy. The row is needless only if all have removed it, because this
   * node may keep it for long, and can't pass its log on meanwhile. `isRemoved`: the members before this one have.
   */
  #askFor(index: Index, [member, ...others]: readonly NodeId[], isRemoved = true): void {
    if (member === undefined) return;
    const { host, enter } = this.#parts;
    host.forward(member, rowAt(index), copyTimeoutMs, (answer) =>
      enter(() => {
        // A reader can meet a row that is not committed yet. The other member then gives no copy, but has not removed it.
        const result = answer?.kind === "result" && answer.index >= index ? answer.result : null;
        const rows = result?.kind === "rows" && result.entries.every(isIntact) ? result.entries : null;
        const copy = rows?.find((row) => row.index === index);
        if (copy !== undefined && this.#repair(copy)) return;
        const isRemovedByAll = isRemoved && rows !== null && (copy === undefined || hasLostRecords(copy));
        if (others.length > 0) this.#askFor(index, others, isRemovedByAll);
        else if (isRemovedByAll && this.#damaged.delete(index)) this.#needless.add(index);
      }),
    );
  }

  /** Repairs a row with another member's copy. False: the row is still damaged. */
  #repair(copy: Entry): boolean {
    const { raft, storage, splits } = this.#parts;
    const { index } = copy;
    // An uncommitted row of another term is another entry. With the copy's term, the rows before it would count as the leader's.
    if (index > raft.state.commitIndex && storage.term(index) !== copy.term) return false;
    if (!storage.repair(copy)) return false;
    splits.repaired();
    if (this.#damaged.delete(index)) this.repaired += 1;
    return true;
  }
}

/** What an operator must know to trim a damaged row, if no member has a good copy. */
function describePlace({ name, end }: RowPlace): string {
  return end === null ? ` It is of the log ${name}.` : ` It has records of the log ${name}, before ${end}.`;
}

/** The request for one row. A member that does not know it as committed asks its leader first. */
function rowAt(index: Index): QueryRequest {
  const query = {
    kind: "rows",
    after: toIndex(index - 1),
    bytesMax: 1,
    countMax: 1,
    isRepair: true,
  } as const;
  return { kind: "query", query, consistency: "local", minIndex: index };
}

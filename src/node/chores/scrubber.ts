import { membersOf } from "../../raft/configuration.ts";
import { isIntact } from "../../raft/messages.ts";
import type { Raft } from "../../raft/raft.ts";
import { type Entry, type Index, type NodeId, toIndex } from "../../raft/types.ts";
import { type RowPlace, type Storage, StorageError } from "../../storage/contract.ts";
import { hasLostRecords } from "../../storage/row.ts";
import type { QueryRequest } from "../../transport/protocol.ts";
import type { Host } from "../host.ts";

/** Rows that are checked at a time … */
const rowsMax = 16;
/** … unless they have more bytes of data. One row always is. */
const bytesMax = 65_536;
/** Rows of the first check after a sleep. Most wakes are for one request, and rows read are billed. */
const rowsAfterSleep = 3;
/** How often, in heartbeats. */
const everyHeartbeats = 2;
/** How long another member may take to give its copy of a row, ms. */
const copyTimeoutMs = 5_000;
/** When the others are asked again for a copy that none of them gave, ms. */
const retryMs = 10_000;
/** Copies that are asked for at a time. */
const copiesMax = 8;

interface ScrubberParts {
  readonly raft: Raft;
  readonly storage: Storage;
  readonly host: Pick<Host, "now" | "forward">;
  readonly heartbeatMs: number;
  /** Runs an input, as a part of a group. */
  readonly enter: (input: () => void) => void;
  /** Milliseconds on the clock of `raft`. */
  readonly now: () => number;
}

/**
 * Checks the committed rows of a node that is awake, a few at a time and again and again, and replaces damaged ones by copies of other
 * members. A committed entry is the same at all of them (Log Matching, paper §5.3).
 */
export class Scrubber {
  readonly #parts: ScrubberParts;
  #dueAt = 0;
  #hasSlept: boolean;
  /** The last row that was checked; null: none in this life of the object … */
  #checked: Index | null = null;
  /** … and the last of this round: rows that are written meanwhile don't keep old ones waiting. */
  #passEnd = toIndex(0);
  /** The damaged rows that are known, and when to ask for copies of them. */
  readonly #damaged = new Map<Index, number>();
  /** Damaged rows that another member has removed, or their records. So no reader needs them, and they go here too in time. */
  readonly #needless = new Set<Index>();
  /** Rows that copies have replaced. */
  repaired = 0;

  constructor(parts: ScrubberParts) {
    this.#parts = parts;
    this.#hasSlept = parts.raft.state.sleep !== null;
  }

  /** Damaged rows that no copy has replaced yet. */
  get damaged(): number {
    return this.#damaged.size;
  }

  /** A damaged row was found: by a check, or by a reader. */
  found(index: Index): void {
    if (this.#damaged.has(index) || this.#needless.has(index)) return;
    this.#damaged.set(index, 0);
    const place = this.#parts.storage.placeOf(index);
    const where = place === null ? "" : describePlace(place);
    console.error(`entry ${index} is damaged here, and needs the copy of another member.${where}`);
  }

  /** What `read` gives. Null if a damaged row is in its way: copies of others will replace it. */
  readonly intact = <T>(read: () => T): T | null => {
    try {
      return read();
    } catch (error) {
      if (!(error instanceof StorageError && error.fault === "damaged-entry")) throw error;
      if (error.index === null) console.error("a read failed:", error);
      else this.found(error.index);
      return null;
    }
  };

  /** Called with each group. A node that sleeps reads and asks nothing. */
  review(): void {
    const { sleep, commitIndex } = this.#parts.raft.state;
    if (sleep !== null) this.#hasSlept = true;
    if (sleep !== null || commitIndex === 0) return;
    const now = this.#parts.now();
    if (now >= this.#dueAt) this.#check(now, commitIndex);
    if (this.#damaged.size === 0) return;
    const due = [...this.#damaged].filter(([, askAt]) => now >= askAt).slice(0, copiesMax);
    for (const [index] of due) {
      this.#damaged.set(index, now + retryMs);
      this.#askFor(index, this.#others());
    }
  }

  /** Objects live shortly, so each life begins somewhere else: the time serves as a random number. */
  #check(now: number, commitIndex: Index): void {
    const { storage, host, heartbeatMs } = this.#parts;
    this.#dueAt = now + everyHeartbeats * heartbeatMs;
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

  /** Asks one member after the other, until one can tell. */
  #askFor(index: Index, [member, ...others]: readonly NodeId[]): void {
    if (member === undefined) return;
    const { host, enter } = this.#parts;
    host.forward(member, rowAt(index), copyTimeoutMs, (answer) =>
      enter(() => {
        const rows =
          answer?.kind === "result" && answer.result.kind === "rows" ? answer.result.entries : null;
        if (rows === null || !rows.every(isIntact)) this.#askFor(index, others);
        else this.#settle(index, rows.find((row) => row.index === index) ?? null);
      }),
    );
  }

  /** `copy`: that of another member; null: it has removed the row. */
  #settle(index: Index, copy: Entry | null): void {
    const isRepaired = copy !== null && this.#parts.storage.repair(copy);
    const isNeedless = copy === null || hasLostRecords(copy);
    if ((!isRepaired && !isNeedless) || !this.#damaged.delete(index)) return;
    if (isRepaired) this.repaired += 1;
    else this.#needless.add(index);
  }
}

/** What an operator must know to trim a damaged row, if no member has a good copy. */
function describePlace({ name, end }: RowPlace): string {
  return end === null ? ` It is of the log ${name}.` : ` It has records of the log ${name}, before ${end}.`;
}

/** Asks for one row, once it is committed there. */
function rowAt(index: Index): QueryRequest & { readonly kind: "query" } {
  const query = { kind: "rows", after: toIndex(index - 1), bytesMax: 1, countMax: 1 } as const;
  return { kind: "query", query, consistency: "local", minIndex: index };
}

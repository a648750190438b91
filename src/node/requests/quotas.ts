import { type Cursor, decodeValue, keys } from "../../core/handlers/state.ts";
import { compareUtf8 } from "../../core/log/bytes.ts";
import { batchOf } from "../../core/log/entry-codec.ts";
import { ALIASES_LOG, HANDLERS_LOG, SHARDS_LOG, systemLogs, TENANTS_LOG } from "../../core/log/limits.ts";
import {
  ITEM_BYTES,
  metadataGrowth,
  producerBytes,
  type Quota,
  storedQuotas,
  type Usage,
} from "../../core/log/metadata.ts";
import { allSlots, hasSlot, holds, slotOf } from "../../core/log/slot.ts";
import { autoCreates } from "../../core/log/state.ts";
import { type Command, type LogEntry, type LogId, toSeq } from "../../core/log/types.ts";
import { firstNeeded, type LogView } from "../../core/log/view.ts";
import type { Index, Term } from "../../core/raft/types.ts";
import { type RateLimiter, resultCostMs } from "../../protocol/transport/rate-limiter.ts";
import type {
  FailureReason,
  RequestHeader,
  UsagePart,
  UsageQuery,
} from "../../protocol/transport/requests.ts";
import type { NodeDeps } from "../host.ts";
import type { LogHead, NameRange, Storage } from "../storage/contract.ts";
import { toStoredBatch } from "../storage/row.ts";
import type { BackgroundTask } from "../tasks/task.ts";
import { payloadBytes } from "./load.ts";

type Deps = Pick<NodeDeps, "raft" | "storage" | "splits">;

/** The most names that one step counts. Meanwhile the node does nothing else. */
const NAMES_MAX = 500;

/** What it costs to look at one fork, in rows. */
const FORK_ROWS = 5;

/** The most tenants that are remembered. If there are more, all are forgotten. */
const REMEMBERED_MAX = 10_000;

/** The most counts that outlast a sleep. Prefixes with more logs come first. */
const HINTED_MAX = 500;

/** The usage of a prefix, as far as it is counted. */
interface Count extends Record<keyof Usage, number> {
  /** The last name that was counted. Null: all are counted. */
  upTo: string | null;
  /**
   * The first entry that may have freed something after the count began. From that entry on, the true usage
   * may be lower.
   */
  freedAt: number;
}

interface Hints {
  /** The usage of tenants, by prefix. */
  readonly counts?: readonly (readonly [string, Count])[];
}

/**
 * Keeps tenants within their limits, at the leader. It counts the logs of a prefix once, adds the entries
 * that the leader proposes, and counts again only before it would refuse an entry. So a count costs no write
 * of its own, and a tenant without limits costs nothing. The counts are right as long as this node leads:
 * then only its own entries change a log.
 */
export class Quotas implements BackgroundTask {
  readonly #deps: Deps;
  /** The logs as of the leader's last entry, committed or not. */
  readonly #view: LogView;
  readonly #limiter: RateLimiter;
  #term: Term;
  /** The stored quotas, by tenant. */
  readonly #stored = new Map<string, readonly Quota[]>();
  /** The usage, by prefix. */
  readonly #counts: Map<string, Count>;
  /** Token buckets, by prefix and rate: how many appends were left, and when. */
  readonly #buckets = new Map<string, { readonly left: number; readonly at: number }>();

  constructor(deps: Deps, view: LogView, limiter: RateLimiter, hints: Hints) {
    this.#view = view;
    this.#deps = deps;
    this.#limiter = limiter;
    this.#term = deps.raft.state.currentTerm;
    this.#counts = new Map(hints.counts);
  }

  sleep(): Hints {
    this.#review();
    return { counts: [...this.#counts].sort(([, a], [, b]) => b.logs - a.logs).slice(0, HINTED_MAX) };
  }

  /**
   * The quotas that these commands must keep to. `"counting"`: their usage is not known yet; each call counts
   * some more. `seenIndex` is the end of the log when the commands came.
   */
  of(
    { tenant = "", limits }: RequestHeader,
    commands: readonly Command[],
    seenIndex: Index,
  ): readonly Quota[] | "counting" {
    if ((tenant === "" && limits === undefined) || !commands.some(mayGrow)) return [];
    this.#review();
    const stored = this.#stored.get(tenant) ?? storedQuotas(tenant, this.#view);
    this.#stored.set(tenant, stored);
    const quotas = limits === undefined ? stored : [...stored, { prefix: tenant, ...limits }];
    return quotas.every((quota) => this.#count(quota, tenant, growthMax(commands, this.#view), seenIndex))
      ? quotas
      : "counting";
  }

  /**
   * Why an entry must not be proposed. Null: it may be proposed, and it counts towards the rate of appends.
   * `quotas` come from `of`; `now` never goes back.
   */
  admit(quotas: readonly Quota[], entry: LogEntry, now: number): FailureReason | null {
    const exceeded = this.exceeded(quotas, entry);
    if (exceeded !== null || batchOf(entry) === null) return exceeded;
    const buckets = quotas.flatMap(({ prefix, appendsPerSecond: rate }) => {
      if (rate === null) return [];
      const key = `${rate} ${prefix}`;
      const { left, at } = this.#buckets.get(key) ?? { left: rate, at: now };
      return { key, left: Math.min(rate, left + ((now - at) * rate) / 1_000) - 1 };
    });
    if (buckets.some(({ left }) => left < 0)) return "appends-limit";
    for (const { key, left } of buckets) this.#buckets.set(key, { left, at: now });
    return null;
  }

  /** The limit of logs or bytes that an entry would exceed; null: none. */
  exceeded(quotas: readonly Quota[], entry: LogEntry): FailureReason | null {
    const growth = growthOf(entry, this.#view);
    for (const quota of quotas) {
      const count = this.#counts.get(quota.prefix);
      const passed = count === undefined ? null : limitPassed(quota, count, growth);
      if (passed !== null) return passed;
    }
    return null;
  }

  /** Notes an entry for this log, from any caller. The entry is proposed, and not written yet. */
  proposed(log: string, entry: LogEntry): void {
    if (log === TENANTS_LOG) this.#stored.clear();
    if (log === SHARDS_LOG) this.#counts.clear();
    const name = countedName(log, entry);
    if (this.#counts.size === 0 || systemLogs.includes(name)) return;
    for (let length = 0; length <= name.length; length += 1) {
      const count = this.#counts.get(name.slice(0, length));
      if (count !== undefined) this.#note(count, name, entry);
    }
  }

  #note(count: Count, name: string, entry: LogEntry): void {
    // A new log can free something too: it ends an expired one.
    if (entry.kind === "metadata" ? entry.value === null : entry.kind !== "append") this.#doubt(count);
    if (count.upTo !== null && compareUtf8(name, count.upTo) > 0) return;
    add(count, growthOf(entry, this.#view));
    if (!("producer" in entry) || entry.producer?.seq !== 0) return;
    // A producer begins to count in a compaction, without an entry. Adding it now brings the next count on in
    // time.
    count.bytes += producerBytes(entry.producer.id);
    this.#doubt(count);
  }

  /** Called when a compaction is done. It may have removed the rows of forgotten producers. */
  collected(): void {
    for (const count of this.#counts.values()) this.#doubt(count);
  }

  /** Notes that the true usage may be lower than a count. */
  #doubt(count: Count): void {
    count.freedAt = Math.min(count.freedAt, this.#deps.raft.state.lastIndex);
  }

  /** Counts one more part of a quota's logs, if that is needed. Returns whether all are counted. */
  #count(quota: Quota, tenant: string, growth: Usage, seenIndex: Index): boolean {
    if (quota.bytes === null && quota.logs === null) return true;
    const { prefix } = quota;
    // Storage that is freed after the request came does not start a new count. Otherwise counting might never
    // end.
    const isInDoubt = (count: Count): boolean =>
      count.upTo === null && count.freedAt <= seenIndex && limitPassed(quota, count, growth) !== null;
    let count = this.#counts.get(prefix);
    if (count === undefined || isInDoubt(count))
      count = { logs: 0, bytes: 0, upTo: "", freedAt: Number.MAX_SAFE_INTEGER };
    this.#counts.set(prefix, count);
    if (count.upTo === null) return true;
    const { raft, storage, splits } = this.#deps;
    const { lastIndex } = raft.state;
    const part = usageOf({ prefix, after: count.upTo }, storage, lastIndex, splits.slotsAt(lastIndex));
    this.#limiter.charge(tenant, resultCostMs(part));
    add(count, part);
    count.upTo = part.next;
    return part.next === null && !isInDoubt(count);
  }

  #review(): void {
    const { currentTerm } = this.#deps.raft.state;
    for (const known of [this.#stored, this.#counts, this.#buckets])
      if (currentTerm !== this.#term || known.size >= REMEMBERED_MAX) known.clear();
    this.#term = currentTerm;
  }
}

/** The name by whose prefixes an entry of this log counts. */
function countedName(log: string, entry: LogEntry): string {
  return log === ALIASES_LOG && entry.kind === "metadata" ? entry.key : log;
}

function add(count: Count, { logs, bytes }: Usage): void {
  count.logs += logs;
  count.bytes += bytes;
}

/**
 * The limit that `growth` would exceed. A tenant that is beyond a limit can still make changes that add
 * nothing.
 */
function limitPassed({ logs, bytes }: Quota, used: Usage, growth: Usage): FailureReason | null {
  if (logs !== null && growth.logs > 0 && used.logs + growth.logs > logs) return "logs-limit";
  return bytes !== null && growth.bytes > 0 && used.bytes + growth.bytes > bytes ? "bytes-limit" : null;
}

const mayGrow = ({ kind, name }: Command): boolean =>
  ["append", "create", "consumer", "snapshot", "restore"].includes(kind) || name === ALIASES_LOG;

/** The most that commands can add. */
function growthMax(commands: readonly Command[], view: LogView): Usage {
  const logs = commands.filter(
    (one) => one.kind === "create" || one.kind === "restore" || autoCreates(one, view),
  ).length;
  return { logs, bytes: commands.reduce((sum, command) => sum + ITEM_BYTES + payloadBytes(command), 0) };
}

/**
 * What an entry adds. `view` does not include the entry. This function reads only what the decision has just
 * read.
 */
function growthOf(entry: LogEntry, view: LogView): Usage {
  if (entry.kind === "metadata") return { logs: 0, bytes: metadataGrowth(entry, view) };
  const logs = entry.kind === "create" ? 1 : 0;
  const isNewName = entry.kind === "create" && view.incarnation(entry.name) === null;
  return { logs, bytes: (isNewName ? ITEM_BYTES : 0) + (batchOf(entry)?.records.length ?? 0) };
}

/** The usage of the next logs after `after` that have the prefix, as of `upTo`. */
export function usageOf(
  { prefix, after }: Omit<UsageQuery, "kind">,
  storage: Storage,
  upTo: Index,
  slots = allSlots,
): UsagePart {
  const range = { prefix, after, limit: NAMES_MAX, upTo };
  const aliases = aliasesIn(range, storage);
  const found = storage.usages(range);
  // The part ends where the first of the lists is cut off.
  const lists = [found.map(({ incarnation }) => incarnation.name), aliases];
  const [next = null] = lists.flatMap((names) => names[NAMES_MAX - 1] ?? []).sort(compareUtf8);
  const isInPart = (name: string): boolean => next === null || compareUtf8(name, next) <= 0;
  const usages = found.filter(({ incarnation }) => isInPart(incarnation.name) && holds(slots, incarnation));
  const ownAliases = aliases.filter((name) => isInPart(name) && hasSlot(slots, slotOf(name)));
  const needed = new Map<LogId, number>();
  const names = usages.map(({ incarnation }) => incarnation.name);
  let [logs, bytes] = [0, ownAliases.length * ITEM_BYTES + refusedOutputBytes(names, storage, upTo)];
  for (const { metadataKeys, appSnapshotBytes, hasForks, ...head } of usages) {
    if (systemLogs.includes(head.incarnation.name)) continue;
    const { id, deleted } = head.incarnation;
    const first = hasForks ? firstNeeded(id, storage.view(upTo), needed) : Number.POSITIVE_INFINITY;
    bytes += ITEM_BYTES + heldBytes(head, first, storage, upTo);
    if (!deleted) logs += 1;
    // The rows of a log's metadata entries and producers are removed only with its last record.
    if (!deleted || Number.isFinite(first))
      bytes += metadataKeys * ITEM_BYTES + appSnapshotBytes + head.producerBytes;
  }
  const rows = found.reduce(
    (sum, { metadataKeys }) => sum + 1 + metadataKeys,
    aliases.length + needed.size * FORK_ROWS,
  );
  return { kind: "usage", logs, bytes, rows, next };
}

/**
 * The bytes that handlers have emitted for these logs, and that their targets refuse. A tenant could
 * otherwise delete a target, append, and delete the source, again and again. Those outputs would count for
 * nobody.
 */
function refusedOutputBytes(names: readonly string[], storage: Storage, upTo: Index): number {
  const view = storage.view(upTo);
  const log = view.incarnation(HANDLERS_LOG)?.id;
  if (log === undefined) return 0;
  const prefix = keys.control("");
  let bytes = 0;
  for (const control of storage.presentKeys({ log, prefix, after: null, limit: NAMES_MAX, upTo }))
    for (const name of names) {
      const cursor = view.metadata(log, keys.cursor(control.slice(prefix.length), name));
      if (cursor !== null && decodeValue<Cursor>(cursor.value).outbox?.retry) bytes += cursor.value.length;
    }
  return bytes;
}

/** The names in a range that have or had an alias. */
function aliasesIn(range: NameRange, storage: Storage): readonly string[] {
  const log = storage.view(range.upTo).incarnation(ALIASES_LOG)?.id;
  return log === undefined ? [] : storage.keys({ ...range, log });
}

const ownBytes = ({ incarnation, tail }: LogHead): number =>
  incarnation.deleted ? 0 : tail.bytes - incarnation.state.trimmedBytes;

/**
 * The bytes of a log. Its forks keep the records from `needed` on, even if the log has trimmed or deleted
 * them.
 */
function heldBytes(head: LogHead, needed: number, storage: Storage, upTo: Index): number {
  const { incarnation, tail } = head;
  const view = storage.view(upTo);
  const from = toSeq(Math.max(incarnation.state.start, needed));
  if (from >= tail.seq || (!incarnation.deleted && from >= incarnation.state.earliest)) return ownBytes(head);
  if (from === incarnation.state.start) return tail.bytes;
  const [segment] = from < incarnation.state.archived ? view.segments(incarnation.id, from, 1) : [];
  if (segment !== undefined) {
    // A segment stays as a whole. Its object is a little larger than its records.
    const length = segment.blocks.reduce((sum, block) => sum + block.length, 0);
    return tail.bytes - Math.max(0, segment.bytes - length);
  }
  const range = { log: incarnation.id, from, until: toSeq(from + 1), recordsMax: 1, bytesMax: 1, upTo };
  const [first] = storage.batchEntries(range).map(toStoredBatch);
  return tail.bytes - (view.batchAt(incarnation.id, from)?.bytes ?? 0) + (first?.records.length ?? 0);
}

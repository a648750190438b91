import type {
  AppendCommand,
  ArchiveRule,
  Batch,
  CreateCommand,
  LogState,
  Retention,
  Seq,
  Settings,
} from "./types.ts";
import type { Life, LogView, Tail } from "./view.ts";

export const keepAll: Retention = { ageMs: null, bytes: null, records: null };

/** The cluster's own rule counts. */
export const archiveByDefault: ArchiveRule = { afterBytes: null, afterAgeMs: null };

/** Whether a log has a rule of its own. */
export const isRule = ({ afterBytes, afterAgeMs }: ArchiveRule): boolean =>
  afterBytes !== null || afterAgeMs !== null;

export const plainSettings: Settings = {
  contentType: null,
  retention: keepAll,
  archive: archiveByDefault,
  ttlSeconds: null,
  expiresAt: null,
};

/** The state of a log that was just created with default settings. */
export function plainState(start: Seq, createdAt: number): LogState {
  return {
    ...plainSettings,
    start,
    beyond: start,
    createdAt,
    earliest: start,
    trimmedBytes: 0,
    archived: start,
    closed: false,
    closedBy: null,
    fencingToken: null,
    writerSeq: null,
    fork: null,
    restored: null,
    changedAt: { life: createdAt, fencingToken: createdAt, settings: createdAt },
  };
}

/**
 * To renew a log's time after a read needs a write. It is left out while less than this part of the time to live has
 * passed …
 */
const renewalShare = 0.1;

/** Whether a read at `now` must be recorded. */
export function isRenewalDue({ ttlSeconds }: Settings, { timestamp }: Tail, now: number): boolean {
  return ttlSeconds !== null && now - timestamp > ttlSeconds * 1_000 * renewalShare;
}

/** Whether a log's time is over. … and the same part is added to it here, so that it never ends too early. */
export function isExpired({ ttlSeconds, expiresAt }: Settings, { timestamp }: Tail, now: number): boolean {
  if (expiresAt !== null && now >= expiresAt) return true;
  return ttlSeconds !== null && now - timestamp >= ttlSeconds * 1_000 * (1 + renewalShare);
}

/** Whether the newest life of a name is over: it was deleted, or its time is over. */
export function isOver(life: Life, view: LogView, now: number): boolean {
  return life.deleted || isExpired(life.state, view.tail(life.id), now);
}

/** Whether records of a life are still being brought back from a file. */
export function isIncomplete({ state: { restored } }: Pick<Life, "state">): boolean {
  return restored !== null && restored.denseFrom !== null;
}

type CreateParts = Partial<Omit<CreateCommand, "kind" | "name">>;
type AppendParts = Partial<Omit<AppendCommand, "kind" | "name" | keyof Batch>>;

/** Creates a log unless it exists, with defaults for all that `parts` leaves out. */
export function createCommand(name: string, parts: CreateParts = {}): CreateCommand {
  const nothing = {
    settings: plainSettings,
    closed: false,
    batch: null,
    fork: null,
    existing: "keep",
    sets: ["retention"],
  } as const;
  return { kind: "create", name, ...nothing, ...parts };
}

/** The options of an append that asks for nothing but to store its records. */
export const plainAppend: Required<AppendParts> = {
  expectedSeq: null,
  producer: null,
  fencingToken: null,
  contentType: null,
  writerSeq: null,
  closes: false,
};

/** Appends a batch, under the conditions in `parts` only. */
export function appendCommand(
  name: string,
  { count, records }: Batch,
  parts: AppendParts = {},
): AppendCommand {
  return { kind: "append", name, count, records, ...plainAppend, ...parts };
}

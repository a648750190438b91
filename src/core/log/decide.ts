import { toIndex } from "../raft/types.ts";
import {
  decideAppend,
  decideClose,
  decideFence,
  decideFirstAppend,
  decideRenew,
  decideTrim,
  predatesProducer,
} from "./decide-append.ts";
import {
  appSnapshotDeletedAt,
  consumerChangedAt,
  decideAppSnapshot,
  decideConsumer,
  decideMetadata,
} from "./decide-metadata.ts";
import { decideRestore } from "./decide-restore.ts";
import {
  alteration,
  answer,
  batchRefusal,
  type Decision,
  deletion,
  expiredOf,
  expiry,
  notBefore,
  propose,
  refuse,
  type Subject,
} from "./decision.ts";
import { ALIASES_LOG, FORK_DEPTH_MAX, TENANTS_LOG } from "./limits.ts";
import type { Refusal } from "./outcome.ts";
import type { Settings } from "./settings.ts";
import { fixedKeys, isSame, mapSettings } from "./settings.ts";
import { everywhere, holds, movedTo, type Scope, slotOfLog, slotToStore } from "./slot.ts";
import { isExpired, isIncomplete, isOver, mayAutoCreate, plainState } from "./state.ts";
import {
  type Command,
  type CreateCommand,
  type CreateEntry,
  type ForkRequest,
  type LogState,
  type RestoreCommand,
  type Seq,
  toSeq,
} from "./types.ts";
import { endOfName, type Incarnation, isHeld, type LogView, lineageOf } from "./view.ts";

/**
 * Decides `command` against the leader's whole log, uncommitted entries included. `now` is the leader's wall
 * clock, ms since the epoch. `beganAt` is the latest time at which the client's request can have begun, on
 * the same clock.
 *
 * A late command changes nothing if something newer has happened since it began. Its client may have sent it
 * again and had the answer long ago, and others may have changed the log since. The log may even be deleted,
 * and its name in use again.
 */
export function decide(
  command: Command,
  view: LogView,
  now: number,
  beganAt = now,
  scope = everywhere,
): Decision {
  const decision = decideAtOnce(command, view, { now, beganAt }, scope);
  const isLate = decision.kind === "propose" && isOvertaken(command, view, now, beganAt);
  return isLate ? refuse({ reason: "overtaken" }) : unlessDryRun(command, decision);
}

/** Turns the proposal of a dry run into an answer, so that no caller can write it. */
function unlessDryRun(command: Command, decision: Decision): Decision {
  if (decision.kind === "answer" || command.kind !== "create" || !command.isDryRun) return decision;
  return { kind: "answer", outcome: decision.outcome(toIndex(0), 0), unwritten: decision.entry };
}

/**
 * Whether the log changed after `beganAt`, so that the command can't have been meant for the log as it is
 * now.
 */
export function isOvertaken(command: Command, view: LogView, now: number, beganAt: number): boolean {
  // It is never too late to delete an expired log. The steps of a restore name the incarnation that they are
  // for.
  if (beganAt >= now || command.kind === "renew") return false;
  const incarnation = view.incarnation(command.name);
  if (incarnation === null || (command.kind === "restore" && command.step.kind !== "begin")) return false;
  // First appends race each other. The name had no earlier incarnation, so the losers were meant for this one
  // too.
  if (incarnation.state.isAutoCreated && mayAutoCreate(command)) return false;
  // The clock of an earlier leader may have been ahead.
  const isNewer = (at: number): boolean => beganAt < at && at <= now;
  if (command.kind === "metadata" && isNewer(view.metadataChangedAt(incarnation.id, command.key)))
    return true;
  // The logs of the tenants and of the aliases have only one incarnation.
  if (command.kind === "metadata" && [TENANTS_LOG, ALIASES_LOG].includes(command.name)) return false;
  const { changedAt } = incarnation.state;
  const times = [changedAt.incarnation];
  if (command.kind === "fence") times.push(changedAt.fencingToken);
  if (command.kind === "create") times.push(changedAt.settings);
  if (command.kind === "consumer") times.push(consumerChangedAt(command, incarnation, view, now));
  if (command.kind === "snapshot") times.push(appSnapshotDeletedAt(incarnation, view));
  if (times.some(isNewer)) return true;
  const isOfProducer = "producer" in command && command.producer !== null;
  return (
    isOfProducer &&
    predatesProducer(command, { incarnation, tail: view.tail(incarnation.id), view, now }, beganAt)
  );
}

/** The times of `decide`. */
interface Times {
  readonly now: number;
  readonly beganAt: number;
}

function decideAtOnce(command: Command, view: LogView, times: Times, scope: Scope): Decision {
  const { now } = times;
  const incarnation = view.incarnation(command.name);
  const slot = movedTo(command.name, incarnation, view, scope.slots);
  if (slot !== null) return refuse({ reason: "moved", slot });
  if (command.kind === "create") return decideCreate(command, incarnation, view, times, scope);
  if (command.kind === "restore") return decideRestore(command, view, now, scope);
  if (incarnation === null) return decideNewName(command, now, scope);
  const subject = { incarnation, tail: view.tail(incarnation.id), view, now };
  if (incarnation.deleted) return refuse(absence(subject));
  if (!isExpired(incarnation.state, subject.tail, now)) return decideOn(command, subject);
  return command.kind === "renew" ? expire(subject) : refuse(absence(subject));
}

function decideNewName(command: Command, now: number, scope: Scope): Decision {
  if (command.kind === "append" && mayAutoCreate(command)) return decideFirstAppend(command, now, scope);
  return refuse({ reason: "log-not-found" });
}

function decideOn(command: Exclude<Command, CreateCommand | RestoreCommand>, subject: Subject): Decision {
  if (isIncomplete(subject.incarnation) && command.kind !== "delete" && command.kind !== "renew")
    return refuse({ reason: "log-incomplete" });
  switch (command.kind) {
    case "append":
      return decideAppend(command, subject);
    case "trim":
      return decideTrim(command, subject);
    case "close":
      return decideClose(command, subject);
    case "fence":
      return decideFence(command, subject);
    case "renew":
      return decideRenew(command, subject);
    case "delete":
      return propose(deletion(subject), () => ({ kind: "deleted" }));
    case "consumer":
      return decideConsumer(command, subject);
    case "metadata":
      return decideMetadata(command, subject);
    case "snapshot":
      return decideAppSnapshot(command, subject);
  }
}

/** The refusal for a log that is over. It depends on whether forks still read the log. */
function absence({ incarnation, view }: Subject): Refusal {
  return isHeld(incarnation.id, view) ? { reason: "log-gone" } : { reason: "log-not-found", deleted: true };
}

/** The log's time is over by the leader's clock. A deletion makes that true for all nodes. */
function expire(subject: Subject): Decision {
  const refusal = absence(subject);
  return propose(expiry(subject), () => ({ kind: "refused", refusal }));
}

function decideCreate(
  command: CreateCommand,
  newest: Incarnation | null,
  view: LogView,
  times: Times,
  scope: Scope,
): Decision {
  const { now } = times;
  if (newest !== null && !isOver(newest, view, now)) return decideExisting(command, newest, view, times);
  if (newest !== null && isHeld(newest.id, view)) return refuse({ reason: "log-gone" });
  const tooLarge = batchRefusal(command.batch);
  if (tooLarge !== null) return refuse(tooLarge);
  const beyond = endOfName(newest, view);
  if (command.fork !== null) return decideFork(command, command.fork, view, { now, beyond, scope });
  // A new incarnation continues where the old ones ended, so that an old position never means a new record.
  // Its timestamps do not depend on the old incarnations: an earlier clock may have been wrong.
  return begin(command, {
    ...plainState(beyond, now),
    ...command.settings,
    ...slotToStore(command.name, scope),
    ...expiredOf(newest, view),
  });
}

function decideExisting(
  command: CreateCommand,
  incarnation: Incarnation,
  view: LogView,
  { now, beganAt }: Times,
): Decision {
  if (isIncomplete(incarnation)) return refuse({ reason: "log-incomplete" });
  const { state } = incarnation;
  const tail = view.tail(incarnation.id);
  const end = { tail: tail.seq, bytes: tail.bytes - state.trimmedBytes, timestamp: tail.timestamp };
  const there = { kind: "created", fresh: false, ...end, state } as const;
  if (command.existing === "keep") return answer(there);
  if (command.existing === "match")
    return isAsAsked(command, state) ? answer(there) : refuse({ reason: "log-exists" });
  const change = Object.fromEntries(command.sets.map((name) => [name, command.settings[name]]));
  // Settings that change nothing are written too, unless a write is newer than their request. Otherwise an
  // older request that still hangs could make the log public, or trim it.
  const isAsItIs = command.sets.every((name) => isSame(command.settings[name], state[name]));
  if (isAsItIs && state.changedAt.settings >= Math.min(beganAt, now)) return answer(there);
  const entry = alteration({ incarnation, tail, view, now }, change);
  return propose(entry, () => ({ ...there, timestamp: entry.timestamp, state: entry.state }));
}

function isAsAsked(command: CreateCommand, state: LogState): boolean {
  const wanted = command.fork === null ? command.settings : inheriting(command, state);
  const isAlike = fixedKeys.every((key) => isSame(wanted[key], state[key]));
  return isAlike && command.closed === state.closed && isSameFork(command.fork, state);
}

function isSameFork(asked: ForkRequest | null, { fork }: LogState): boolean {
  if (asked === null || fork === null) return asked === null && fork === null;
  const isSameAnchor = asked.anchor === null || asked.anchor === fork.anchor;
  return isSameAnchor && asked.sourceName === fork.sourceName && asked.subOffset === fork.subOffset;
}

/** The settings of a fork. A fork that names one way to expire inherits neither. */
function inheriting({ settings, sets }: CreateCommand, source: Settings): Settings {
  const inherited = mapSettings<Partial<Settings>>(({ isInherited, default: unset }, key) =>
    isInherited && !sets.includes(key) && isSame(settings[key], unset) ? source[key] : undefined,
  );
  const { ttlS, expiresAt } = settings;
  return { ...settings, ...inherited, ...((ttlS ?? expiresAt) !== null && { ttlS, expiresAt }) };
}

function decideFork(
  command: CreateCommand,
  asked: ForkRequest,
  view: LogView,
  { now, beyond, scope }: { readonly now: number; readonly beyond: Seq; readonly scope: Scope },
): Decision {
  const source = view.incarnation(asked.sourceName);
  if (source === null || !holds(scope.slots, source)) return refuse({ reason: "source-not-found" });
  if (isOver(source, view, now))
    return refuse({ reason: isHeld(source.id, view) ? "source-gone" : "source-not-found" });
  if (isIncomplete(source)) return refuse({ reason: "log-incomplete" });
  const tail = view.tail(source.id);
  const anchor = toSeq(asked.anchor ?? tail.seq);
  const at = toSeq(asked.at ?? anchor);
  const lineage = lineageOf(source, at);
  const settings = inheriting(command, source.state);
  const refusal = forkRefusal(source.state.earliest, tail.seq, Math.min(anchor, at), Math.max(anchor, at));
  if (refusal !== null) return refuse(refusal);
  // Records that the source has inherited may have no media type.
  const { contentType } = command.batch === null ? settings : command.settings;
  if (contentType !== source.state.contentType)
    return refuse({
      reason: "content-type-mismatch",
      contentType: source.state.contentType,
      source: asked.sourceName,
    });
  if (lineage.length > FORK_DEPTH_MAX) return refuse({ reason: "fork-too-deep", depthMax: FORK_DEPTH_MAX });
  const { sourceName, subOffset } = asked;
  const fork = { source: source.id, sourceName, anchor, subOffset, lineage, slot: slotOfLog(source) };
  // The source's timestamp may be in the future. So `changedAt`, which detects late commands, uses this
  // leader's clock.
  const expired = expiredOf(view.incarnation(command.name), view);
  const created = { ...plainState(at, now), ...expired, createdAt: notBefore(tail, now) };
  return begin(command, { ...created, ...settings, earliest: source.state.earliest, fork, beyond });
}

function forkRefusal(earliest: Seq, tail: Seq, first: number, last: number): Refusal | null {
  if (last > tail) return { reason: "beyond-tail", tail };
  return first < earliest ? { reason: "trimmed", earliest, tail } : null;
}

function begin({ name, batch, closed }: CreateCommand, fresh: LogState): Decision {
  const { start, createdAt: timestamp } = fresh;
  const state = { ...fresh, closed };
  const entry: CreateEntry = {
    kind: "create",
    name,
    start,
    bytes: 0,
    timestamp,
    state,
    batch,
    producer: null,
  };
  const tail = toSeq(start + (batch?.count ?? 0));
  const bytes = batch?.records.length ?? 0;
  return propose(entry, () => ({ kind: "created", fresh: true, tail, bytes, timestamp, state }));
}

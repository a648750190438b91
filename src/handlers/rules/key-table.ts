/**
 * The kinds of keys that handlers store (decision 61). Deletions, erasures, splits, backups, restores and
 * the usage count all work from this table. `key-kind.ts` explains its columns.
 *
 * To add a kind, add a row here and a function in `keys.ts`. The compiler then asks for the rest. A row's
 * name is a part of its keys, so a change here is a change of the format.
 */

import { sortableNumber } from "../../base/sortable.ts";
import type { ShardIndex } from "../../log/types.ts";
import type { AcceptedVersions } from "./accepted.ts";
import type { AppState, CallResult } from "./app-state.ts";
import * as codecs from "./codecs.ts";
import type { AnyKeyKind, BackedUpLog, KeyKind, RestoreRules } from "./key-kind.ts";
import { type Letter, letterId } from "./letters.ts";
import type { TimerNames } from "./named-timers.ts";
import {
  type Delay,
  type HandlerControl,
  type HandlerProgress,
  type LogCursor,
  type NewestVersion,
  type PendingWork,
  type Timer,
  timerId,
} from "./state.ts";

const shared = { deletion: "keeps", erasure: "keeps", split: "copies", usage: "free" } as const;

export const keyTable = {
  /** When a sleeping shard has work. */
  due: {
    codec: codecs.delay,
    owner: "shard",
    ...shared,
    backup: "ignores",
    restore: "never",
  } satisfies KeyKind<Delay>,

  /** See `fences.ts`. They hold Raft indexes, which start again in a restored cluster. */
  fences: {
    codec: codecs.fences,
    owner: "shard",
    ...shared,
    backup: "ignores",
    restore: "never",
  } satisfies KeyKind<readonly ShardIndex[]>,

  version: {
    codec: codecs.newestVersion,
    owner: "shard",
    ...shared,
    backup: "ignores",
    restore: "never",
  } satisfies KeyKind<NewestVersion>,

  control: {
    codec: codecs.control,
    owner: "handler",
    ...shared,
    backup: "as-control",
    restore: "as-control",
  } satisfies KeyKind<HandlerControl, "as-control">,

  /** It is not restored itself, but its passes decide the cursors of the logs that they have not reached. */
  progress: {
    codec: codecs.progress,
    owner: "handler",
    ...shared,
    backup: "as-cursor",
    restore: "as-cursor",
  } satisfies KeyKind<HandlerProgress, "as-cursor">,

  /** It is the only kind that is no metadata entry: see `mapKeys`. */
  cursor: {
    codec: codecs.logCursor,
    owner: "log",
    deletion: "removes",
    erasure: "removes",
    split: "moves",
    usage: "free",
    backup: "as-cursor",
    restore: "as-cursor",
  } satisfies KeyKind<LogCursor, "as-cursor">,

  accepted: {
    codec: codecs.accepted,
    owner: "log",
    deletion: "removes",
    erasure: "removes",
    split: "moves",
    usage: "free",
    backup: { takes: (_, { incarnation }) => !incarnation.deleted },
    restore: { when: "with-cursor", idOf: () => null },
  } satisfies KeyKind<AcceptedVersions>,

  state: {
    codec: codecs.appState,
    owner: "log",
    deletion: "removes",
    erasure: "removes",
    split: "moves",
    usage: "charged",
    backup: { takes: (_, { incarnation }) => !incarnation.deleted },
    // A position must never be stored without its state.
    restore: { when: "with-cursor", idOf: () => null, replaces: () => true },
  } satisfies KeyKind<AppState>,

  /** The named timers that are set. A copy gets no timers, so it needs no names. */
  names: {
    codec: codecs.timerNames,
    owner: "log",
    deletion: "removes",
    erasure: "removes",
    split: "moves",
    usage: "charged",
    backup: { takes: (_, { incarnation, isCopy }) => !incarnation.deleted && !isCopy },
    restore: { when: "with-cursor", idOf: () => null },
  } satisfies KeyKind<TimerNames>,

  result: {
    codec: codecs.callResult,
    owner: "log",
    deletion: "removes",
    erasure: "removes",
    split: "moves",
    usage: "charged",
    // Suppose that a salvage lacks the page with a log's tail and its last record, but has that record's
    // result. If the log ended before the record, the next call would get its position, and so its result.
    backup: { takes: () => true, reached: ({ seq }) => seq + 1 },
    restore: { when: "before-cursor", idOf: ({ seq }) => sortableNumber(seq) },
  } satisfies KeyKind<CallResult>,

  pending: {
    codec: codecs.pending,
    owner: "log",
    deletion: "keeps",
    erasure: { outputsIn: ({ outbox }) => outbox?.outputs ?? [] },
    split: "moves",
    usage: "charged",
    backup: "as-cursor",
    restore: "as-cursor",
  } satisfies KeyKind<PendingWork, "as-cursor">,

  timer: {
    codec: codecs.timer,
    owner: "log",
    deletion: "keeps",
    erasure: { outputsIn: ({ output }) => [output] },
    split: "moves",
    usage: "charged",
    backup: { takes: (timer, source) => !source.isCopy && !hasEnded(timer, source) },
    restore: {
      when: "before-cursor",
      idOf: timerId,
      adapt: (timer, { handler, incarnation, waitingSince }) => ({
        ...timer,
        handler,
        log: incarnation.name,
        createdAt: incarnation.state.changedAt.incarnation,
        at: waitingSince(timer.at),
      }),
      // The deleted log that this one replaces may have left the same timer, which would not fire here.
      replaces: (present, timer) => present.createdAt !== timer.createdAt,
    },
  } satisfies KeyKind<Timer>,

  /** Keep this row last. An erasure goes in this order, and meanwhile any output can become a dead letter. */
  letter: {
    codec: codecs.letter,
    owner: "log",
    deletion: "keeps",
    erasure: { outputsIn: ({ output }) => (output === null ? [] : [output]) },
    split: "moves",
    usage: "charged",
    backup: { takes: (_, source) => !source.isCopy },
    restore: {
      when: "before-cursor",
      idOf: letterId,
      adapt: (letter, { incarnation }) => ({ ...letter, log: incarnation.name }),
    },
  } satisfies KeyKind<Letter>,
};

/** A timer to its own log ends with the incarnation that set it. */
function hasEnded({ log, output, createdAt }: Timer, { incarnation }: BackedUpLog): boolean {
  const isOfLivingLog = !incarnation.deleted && createdAt === incarnation.state.changedAt.incarnation;
  return output.log === log && !isOfLivingLog;
}

type Table = typeof keyTable;
export type KindName = keyof Table;
export type ValueOf<Name extends KindName> = ReturnType<Table[Name]["codec"]["read"]>;

type NamesWith<Columns> = { [Name in KindName]: Table[Name] extends Columns ? Name : never }[KindName];
export type OutlivingKind = NamesWith<{ owner: "log"; deletion: "keeps" }>;
export type RestoredKind = NamesWith<{ restore: object }>;

/** A row, for code that treats all kinds alike. An incomplete row fails to compile here. */
export const keyKindNamed = (name: KindName): AnyKeyKind => keyTable[name];

export const restoreRulesOf = (name: RestoredKind): RestoreRules<object> => keyTable[name];

export const kindNames = Object.keys(keyTable) as readonly KindName[];

/** The kinds that outlive their logs, so that an erasure and a split have to look for them. */
export const outlivingKinds = kindNames.filter(
  (name): name is OutlivingKind =>
    keyKindNamed(name).split === "moves" && keyKindNamed(name).deletion === "keeps",
);

export const restoredKinds = kindNames.filter(
  (name): name is RestoredKind => typeof keyKindNamed(name).restore === "object",
);

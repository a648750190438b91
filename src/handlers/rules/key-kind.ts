/**
 * What a kind of key must declare (decision 61). `key-table.ts` has the declarations.
 *
 * The types only allow what the code can carry out. For example, a key that outlives its log must say how
 * an erasure finds it, and a key that is taken from a backup must say how it is restored.
 */

import type { Codec } from "../../base/packed.ts";
import type { Incarnation } from "../../log/view.ts";
import type { Output } from "./state.ts";

/**
 * Describes one kind of key that handlers store. `Frame` is only for what makes up a control or a cursor: see
 * `RestoreFrame`.
 */
export type KeyKind<Value, Frame extends RestoreFrame = never> = { readonly codec: Codec<Value> } & (
  | (Shared & Unrestored<Frame>)
  | ((EndsWithLog | OutlivesLog<Value>) & (Unrestored<Frame> | RestoreRules<Value>))
);

export type AnyKeyKind<Value = object> = KeyKind<Value, RestoreFrame>;

/**
 * A restore of the cluster begins and ends with each handler's control, and that of a log ends with each
 * handler's cursor. These two have their own code, and all other keys are restored in between.
 */
type RestoreFrame = "as-control" | "as-cursor";

/** One key for the shard, or for each handler. Erasures skip it, so it must hold no customer's data. */
interface Shared {
  /** A handler's keys go when that handler is deleted. So do its keys for each log. */
  readonly owner: "shard" | "handler";
  /** What the deletion of a log does. */
  readonly deletion: "keeps";
  readonly erasure: "keeps";
  readonly split: "copies";
  readonly usage: "free";
}

/** A handler's keys for one incarnation. They are stored in that log, which takes them along. */
interface EndsWithLog {
  readonly owner: "log";
  readonly deletion: "removes";
  readonly erasure: "removes";
  readonly split: "moves";
  /** Whether the key counts towards the limits of its log's tenant. */
  readonly usage: "charged" | "free";
}

/** A handler's keys for a log's name. They are stored in `LAYER_LOG`, and their ids begin with that name. */
interface OutlivesLog<Value> {
  readonly owner: "log";
  readonly deletion: "keeps";
  /** A key with outputs is erased with their targets, and any other with its own log. */
  readonly erasure: { outputsIn(value: Value): readonly Output[] };
  /** Both shards get the key, and the one without its log then removes it. */
  readonly split: "moves";
  /**
   * It can't be free. A tenant could append invalid records and delete their log, over and over, and fill
   * the shard with dead letters. The charge also keeps the name's tombstone, by which a split finds the key.
   */
  readonly usage: "charged";
}

type Unrestored<Frame> =
  | { readonly backup: "ignores"; readonly restore: "never" }
  | { readonly backup: Frame; readonly restore: Frame };

export interface RestoreRules<Value> {
  /** A backup's file has all keys. These rules apply when it is read. */
  readonly backup: {
    takes(value: Value, source: BackedUpLog): boolean;
    /** A position that the log must have reached, in case a salvage lacks its tail. */
    reached?(value: Value): number;
  };
  readonly restore: {
    /** `with-cursor` is one transaction, so it suits only a few small keys for each log. */
    readonly when: "before-cursor" | "with-cursor";
    /** The key's id, or null if each log has just one such key. */
    idOf(value: Value): string | null;
    /** By default, the value is stored as it was. */
    adapt?(value: Value, target: RestoredLog): Value;
    /** By default, a key that exists is left alone, so a step can be repeated. */
    replaces?(present: Value, value: Value): boolean;
  };
}

export interface BackedUpLog {
  /** The log as its shard had it. */
  readonly incarnation: Incarnation;
  /** Whether it gets another name. A copy must not repeat the outputs and retries of the original. */
  readonly isCopy: boolean;
}

export interface RestoredLog {
  readonly handler: string;
  /** The new log, which may have another name. */
  readonly incarnation: Incarnation;
  /** The time from which an output counts as waiting, given the one in the backup. */
  readonly waitingSince: (time: number) => number;
}

/**
 * Builds and parses the keys of `key-table.ts`. A kind's owner, and what a deletion does with it, decide
 * where it is stored. Names contain no spaces, so a space ends each part of a key.
 *
 * | owner   | deletion | in the metadata of | key                             |
 * |---------|----------|--------------------|---------------------------------|
 * | shard   | keeps    | `LAYER_LOG`        | `<kind>`                        |
 * | handler | keeps    | `LAYER_LOG`        | `<kind> <handler>`              |
 * | log     | keeps    | `LAYER_LOG`        | `<kind> <handler> <log> <more>` |
 * | log     | removes  | that log           | `h:<handler> <kind> <more>`     |
 */

import { type Codec, decodeWith, encodeWith } from "../../base/packed.ts";
import { sortableNumber } from "../../base/sortable.ts";
import { LAYER_LOG, LAYER_PREFIX } from "../../log/limits.ts";
import type { LogView } from "../../log/view.ts";
import {
  type KindName,
  keyKindNamed,
  kindNames,
  type OutlivingKind,
  outlivingKinds,
  type ValueOf,
} from "./key-table.ts";
import type { Output } from "./state.ts";

/** The keys in `LAYER_LOG`. They can outlive the logs that they describe. */
export const handlerKeys = {
  /** By handler. */
  controls: () => familyFor("control"),
  progress: (handler: string) => keyFor("progress", handler),
  /** By log. Each is in the index by due time. */
  pending: (handler: string) => familyFor("pending", handler),
  /** The open dead letters, by `letterId`. */
  letters: (handler: string) => familyFor("letter", handler),
  /** The waiting timers, by `timerId`. Each is in the index by due time. */
  timers: (handler: string) => familyFor("timer", handler),
  due: () => keyFor("due"),
  fences: () => keyFor("fences"),
  version: () => keyFor("version"),
} as const;

/** The keys in a source log. They move with it in a split, and end with it. */
export const sourceKeys = {
  accepted: (handler: string, log: string) => keyFor("accepted", handler, log),
  names: (handler: string, log: string) => keyFor("names", handler, log),
  /** The results of calls. The newest lies next to the state, so the two usually share a page. */
  results: (handler: string, log: string) => familyFor("result", handler, log),
  /** Each is in the index by due time, which is how it expires. */
  result: (handler: string, log: string, seq: number) =>
    familyFor("result", handler, log).at(sortableNumber(seq)),
  state: (handler: string, log: string) => keyFor("state", handler, log),
} as const;

/** A stored value and the index of its entry. */
export interface Versioned<T> {
  readonly value: T;
  readonly version: number;
}

/** One key in the metadata of the log named `log`. */
class MetadataKey<Value> {
  readonly log: string;
  readonly key: string;
  readonly #codec: Codec<Value>;

  constructor(log: string, key: string, codec: Codec<Value>) {
    this.log = log;
    this.key = key;
    this.#codec = codec;
  }

  get(view: LogView): Versioned<Value> | null {
    const incarnation = view.incarnation(this.log);
    const entry = incarnation && view.metadata(incarnation.id, this.key);
    return entry && { value: this.decode(entry.value), version: entry.version };
  }

  encode(value: Value): Uint8Array {
    return encodeWith(this.#codec, value);
  }

  decode(bytes: Uint8Array): Value {
    return decodeWith(this.#codec, bytes);
  }
}

/** The keys with one prefix. The rest of a key is its id. */
class MetadataFamily<Value> {
  readonly log: string;
  readonly prefix: string;
  readonly #codec: Codec<Value>;

  constructor(log: string, prefix: string, codec: Codec<Value>) {
    this.log = log;
    this.prefix = prefix;
    this.#codec = codec;
  }

  at(id: string): MetadataKey<Value> {
    return new MetadataKey(this.log, this.prefix + id, this.#codec);
  }

  /** The id in a key, or null if the key belongs to another family. */
  idOf(key: string): string | null {
    return key.startsWith(this.prefix) ? key.slice(this.prefix.length) : null;
  }
}

// Only the types are exported, so that nobody can build a key whose kind is not in the table.
export type { MetadataFamily, MetadataKey };

/** The only key of a kind that its owner has. A log's keys with further ids begin with this and a space. */
export function keyFor<Name extends KindName>(
  name: Name,
  handler = "",
  log = "",
): MetadataKey<ValueOf<Name>> {
  const { owner, deletion } = keyKindNamed(name);
  if (owner === "shard") return storedKey(name, LAYER_LOG, name);
  if (deletion === "removes") return storedKey(name, log, sourcePrefix(handler) + name);
  return familyFor(name, handler).at(owner === "handler" ? handler : log);
}

/** The keys of a kind, by id. The kinds in `LAYER_LOG` have their owner's name at the start of the id. */
export function familyFor<Name extends KindName>(
  name: Name,
  handler = "",
  log = "",
): MetadataFamily<ValueOf<Name>> {
  const { owner, deletion } = keyKindNamed(name);
  if (deletion === "removes")
    return new MetadataFamily(log, `${sourcePrefix(handler)}${name} `, codecOf(name));
  return new MetadataFamily(LAYER_LOG, owner === "log" ? `${name} ${handler} ` : `${name} `, codecOf(name));
}

/** Gives its type to a key that was found in an index. */
export function storedKey<Name extends KindName>(
  name: Name,
  log: string,
  key: string,
): MetadataKey<ValueOf<Name>> {
  return new MetadataKey(log, key, codecOf(name));
}

const codecOf = <Name extends KindName>(name: Name) => keyKindNamed(name).codec as Codec<ValueOf<Name>>;

/** Begins a handler's keys in a source log. */
export const sourcePrefix = (handler: string): string => `${LAYER_PREFIX}${handler} `;

/** The kind of one of the layer's keys in the metadata of `log`, or null if this version has no such kind. */
export function kindOfKey(log: string, key: string): KindName | null {
  const [first, second] = key.split(" ", 2);
  const [word, deletion] = log === LAYER_LOG ? [first, "keeps"] : [second, "removes"];
  return kindNames.find((name) => name === word && keyKindNamed(name).deletion === deletion) ?? null;
}

/** The parts of a key that outlives its log. */
export interface LogKey {
  readonly kind: OutlivingKind;
  readonly handler: string;
  readonly log: string;
  readonly id: string;
}

/** The prefixes of all such keys of a handler, in the order of the table. A log's name comes next. */
export const logKeyPrefixes = (handler: string): readonly string[] =>
  outlivingKinds.map((kind) => familyFor(kind, handler).prefix);

/** Splits a key of `LAYER_LOG` that belongs to a log into its parts. Returns null for any other key. */
export function parseLogKey(key: string): LogKey | null {
  const [first, handler = "", log = ""] = key.split(" ", 3);
  const kind = outlivingKinds.find((one) => one === first);
  return kind ? { kind, handler, log, id: key.slice(familyFor(kind, handler).prefix.length) } : null;
}

/** The name of the log that a key of `LAYER_LOG` belongs to, or "" if there is none. */
export const logOfKey = (key: string): string => parseLogKey(key)?.log ?? "";

/** The outputs that wait in a key's value. */
export function pendingOutputsIn({ kind }: LogKey, value: Uint8Array): readonly Output[] {
  const { codec, erasure } = keyKindNamed(kind);
  return typeof erasure === "string" ? [] : erasure.outputsIn(decodeWith(codec, value));
}

// The rules for the options of the client's methods. arguments.ts applies them.

import {
  aBoolean,
  aCount,
  aDate,
  aDuration,
  aFunction,
  aName,
  anAmount,
  anArray,
  anId,
  anObject,
  anyOfRules,
  aPathSegment,
  aSignal,
  aString,
  checkedOptions,
  notNull,
  objectWithOnly,
  oneOfValues,
} from "./arguments.ts";
import type { Signalled } from "./options.ts";

/** The signal of a method that has no other option. Throws a `TypeError` if it was given one. */
export const checkedSignal = (options: Signalled): AbortSignal | undefined =>
  checkedOptions(options, { signal: aSignal }).signal;

export const clientRules = {
  url: notNull,
  token: anyOfRules(aString, aFunction),
  retryForMs: anAmount,
  createsLogs: aBoolean,
  headers: aFunction,
  onAttempt: aFunction,
  fetch: aFunction,
  WebSocket: anyOfRules(aFunction, oneOfValues(null)),
};

export const aFencingToken = anyOfRules(aName, oneOfValues(null));

const writeRules = { expectedSeq: aCount, fencingToken: aName, signal: aSignal };
export const appendRules = { ...writeRules, close: aBoolean, create: aBoolean, id: anId };
export const producerRules = {
  ...writeRules,
  name: anId,
  epoch: aCount,
  lingerMs: anAmount,
  batchBytes: anAmount,
  batchRecords: anAmount,
};

function isCheckedPosition(value: unknown): boolean {
  const { seq, epoch = 0, ...others } = Object(value);
  const [, isCount] = aCount;
  return isCount(seq) && isCount(epoch) && Object.keys(others).length === 0;
}

const aStart = anyOfRules(
  aCount,
  oneOfValues("earliest", "tail", "snapshot"),
  objectWithOnly("last", aCount),
  objectWithOnly("time", anyOfRules(aCount, aDate)),
  ["{ seq, epoch }", isCheckedPosition],
);

export const queryRules = { consistency: oneOfValues("linearizable", "local", "cached"), signal: aSignal };
const rangeRules = { ...queryRules, from: aStart, until: aCount, allowMissing: aBoolean };
export const readRules = { ...rangeRules, onProgress: aFunction };
export const pageRules = {
  ...rangeRules,
  limit: aCount,
  maxBytes: aCount,
  waitMs: aCount,
};
export const followRules = {
  onStatus: aFunction,
  via: oneOfValues("websocket", "events", "poll"),
  signal: aSignal,
};
export const tailRules = {
  ...queryRules,
  from: aStart,
  allowMissing: aBoolean,
  maxLag: aCount,
  onCaughtUp: aFunction,
  onProgress: aFunction,
  ...followRules,
};

export const consumeRules = {
  lease: aDuration,
  commit: oneOfValues("manual"),
  follow: aBoolean,
  signal: aSignal,
};
export const aConsumerPosition = anyOfRules(aCount, oneOfValues("earliest"));
export const consumerChangeRules = { position: aConsumerPosition, lease: anObject };

export const logsRules = { prefix: aString, contains: aString, forksOf: aName, signal: aSignal };
export const logsPageRules = { ...logsRules, ...queryRules, limit: aCount, cursor: aString };

const anIterable = [
  "a Map, or an array of pairs",
  (value: unknown) => typeof value === "object" && Symbol.iterator in Object(value),
] as const;
export const changesRules = {
  prefix: aString,
  cursor: aString,
  positions: anIterable,
  follow: aBoolean,
  signal: aSignal,
};

export const shardRules = { shard: aPathSegment, signal: aSignal };
export const membersChangeRules = { add: anArray, remove: anArray, expectedIndex: aCount };

export const handlerLogRules = { log: aName, signal: aSignal };
export const replayRules = {
  ...handlerLogRules,
  from: anyOfRules(aCount, aDate, oneOfValues("earliest")),
  emit: aBoolean,
  dryRun: aBoolean,
};

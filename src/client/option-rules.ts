// The rules for the options of the client's methods. arguments.ts applies them.

import {
  aBoolean,
  aCount,
  aDate,
  aDuration,
  aFunction,
  among,
  aName,
  anAmount,
  anArray,
  anId,
  anObject,
  aPathSegment,
  aSignal,
  aString,
  checkedOptions,
  either,
  notNull,
  only,
} from "./arguments.ts";
import type { Signalled } from "./options.ts";

/** The signal of a method that has no other option. Throws a `TypeError` if it was given one. */
export const signalIn = (options: Signalled): AbortSignal | undefined =>
  checkedOptions(options, { signal: aSignal }).signal;

export const clientRules = {
  url: notNull,
  token: either(aString, aFunction),
  retryForMs: anAmount,
  createsLogs: aBoolean,
  headers: aFunction,
  onAttempt: aFunction,
  fetch: aFunction,
  WebSocket: either(aFunction, among(null)),
};

export const aFencingToken = either(aName, among(null));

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

const aStart = either(
  aCount,
  among("earliest", "tail", "snapshot"),
  only("last", aCount),
  only("time", either(aCount, aDate)),
  ["{ seq, epoch }", isCheckedPosition],
);

export const queryRules = { consistency: among("linearizable", "local", "cached"), signal: aSignal };
const rangeRules = { ...queryRules, from: aStart, until: aCount };
export const readRules = { ...rangeRules, onProgress: aFunction };
export const pageRules = {
  ...rangeRules,
  limit: aCount,
  maxBytes: aCount,
  waitMs: aCount,
  allowMissing: aBoolean,
};
export const followRules = {
  onStatus: aFunction,
  via: among("websocket", "events", "poll"),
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

export const consumeRules = { lease: aDuration, commit: among("manual"), follow: aBoolean, signal: aSignal };
export const consumerChangeRules = { position: aCount, lease: anObject };

export const logsRules = { prefix: aString, contains: aString, forksOf: aName, signal: aSignal };
export const logsPageRules = { ...logsRules, ...queryRules, limit: aCount, cursor: aString };

export const shardRules = { shard: aPathSegment, signal: aSignal };
export const membersChangeRules = { add: anArray, remove: anArray, expectedIndex: aCount };

export const handlerLogRules = { log: aName, signal: aSignal };
export const replayRules = {
  ...handlerLogRules,
  from: either(aCount, aDate, among("earliest")),
  emit: aBoolean,
  dryRun: aBoolean,
};

/**
 * The state machine, and a model of three kinds of keys that it will get once nodes run on it: a tenant's
 * bytes, the logs with work for a handler, and the logs that are due for a sweep.
 */
import { decodeLogEntry } from "../../../src/core/log/entry-codec.ts";
import { pack, toBytes, toList, toText, unpack } from "../../../src/core/log/packed.ts";
import type { LogEntry, LogId, LogState } from "../../../src/core/log/types.ts";
import type { Entry, Index } from "../../../src/core/raft/types.ts";
import { applyLogEntry, logOfEntry } from "../../../src/node/state-machine/apply.ts";
import { ascendingNumber } from "../../../src/node/state-machine/typed-keys.ts";
import type { MapChange } from "../../../src/node/store/keys.ts";
import { handlers } from "./engine.ts";

export const TERM = 1;

const TENANT_KEY = "t/shop";
const sweepKey = (at: number, log: LogId): string =>
  `a/${ascendingNumber.write(at)}/${ascendingNumber.write(log)}`;
const workKey = (handler: string, log: LogId): string => `w/${handler}/${ascendingNumber.write(log)}`;

const put = (key: string, value: Uint8Array = new Uint8Array(0)): MapChange => ({ kind: "put", key, value });
const remove = (key: string): MapChange => ({ kind: "delete", key });

/** A key and its new value. Null deletes it. */
export type KeyWrite = readonly [key: string, value: Uint8Array | null];

/** An entry has a `LogEntry` with the tenant's new counter. Those that load the past have `KeyWrite`s. */
export function applyEntry({ data, index }: Entry): readonly MapChange[] {
  const [body, tenantBytes] = unpack(data);
  if (body instanceof Uint8Array) return changesOf(decodeLogEntry(body), index, Number(tenantBytes));
  return toList(body)
    .map(toList)
    .map(([key, value]) => (value === null ? remove(toText(key)) : put(toText(key), toBytes(value))));
}

export function changesOf(entry: LogEntry, index: Index, tenantBytes: number): readonly MapChange[] {
  return [
    ...applyLogEntry(entry, { index, term: TERM }),
    ...scheduled(entry, logOfEntry(entry, index)),
    ...(entry.kind === "metadata" ? [] : [put(TENANT_KEY, pack([tenantBytes]))]),
  ];
}

const expiry = ({ createdAt, ttlS }: LogState): number => createdAt + 1_000 * (ttlS ?? 0);

/** In this model only orders have a producer. They make work for the handlers, and for retention. */
function scheduled(entry: LogEntry, log: LogId): readonly MapChange[] {
  switch (entry.kind) {
    case "create":
      return entry.state.ttlS === null ? [] : [put(sweepKey(expiry(entry.state), log))];
    case "append":
      if (entry.producer === null) return [];
      return [put(sweepKey(0, log)), ...handlers.map((handler) => put(workKey(handler, log)))];
    case "alter":
      return [remove(sweepKey(0, log))];
    case "metadata":
      return [remove(workKey(entry.key, log))];
    case "delete":
      return [remove(sweepKey(expiry(entry.state), log))];
    case "archive":
      throw new Error("The shop has no archive.");
  }
}

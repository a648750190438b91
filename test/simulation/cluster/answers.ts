import { isDeepStrictEqual } from "node:util";
import { hasSlot, slotOf } from "../../../src/log/slot.ts";
import { isBeingRestored } from "../../../src/log/state.ts";
import type { NameRange } from "../../../src/log/state-machine/ranges.ts";
import { BlocksMissing } from "../../../src/node/archive/reading.ts";
import type { Replica } from "../../../src/node/reading/replica.ts";
import type {
  Answer,
  MetadataQuery,
  PageQuery,
  Query,
  QueryResult,
  Request,
} from "../../../src/protocol/transport/requests.ts";
import type { Index } from "../../../src/raft/types.ts";
import { require } from "../checks/finding.ts";
import { decodeBatch, recordsIn } from "../clients/payload.ts";
import { type Ledger, TRIMMED, type Version } from "./ledger.ts";
import type { Machine } from "./machine.ts";

export const listQuery = { kind: "names", prefix: "log", after: null, limit: 1_000 } as const;

export const metadataQuery = (name: string) =>
  ({ kind: "metadata-list", name, prefix: "", after: null, limit: 100 }) as const;

export const pageQuery = (name: string, from: PageQuery["from"], waitMs = 0): PageQuery => ({
  kind: "page",
  name,
  from,
  until: null,
  recordsMax: 10_000,
  bytesMax: 10_000_000,
  waitMs,
});

/** Checks that a node answers every question about every name as its shard's ledger does. */
export function probe({ name: node }: Machine, replica: Replica, index: Index, ledger: Ledger): void {
  const about = (name: string): readonly Query[] =>
    hasSlot(ledger.slots(index), ledger.version(name, index)?.slot ?? -1)
      ? [pageQuery(name, { at: "earliest" }), metadataQuery(name)]
      : [{ kind: "describe", name }];
  for (const query of [listQuery, ...ledger.names.flatMap(about)]) {
    const result = replica.result(query);
    require(result !== null, "same answers", () => `${node} can't read ${JSON.stringify(query)} at ${index}`);
    if (!(result instanceof BlocksMissing)) checkResult(node, query, result, index, ledger);
  }
}

/**
 * Checks an answer against the ledger of the node's shard. The node could read up to `readable` when it
 * answered.
 */
export function checkAnswer(
  node: string,
  request: Request,
  answer: Answer,
  readable: number | null,
  ledger: Ledger,
): void {
  if (request.kind === "command" && request.command.kind === "append" && answer.kind === "outcome") {
    const { command } = request;
    const { outcome } = answer;
    if (outcome.kind !== "appended") return;
    const stored = ledger.version(command.name, outcome.index)?.records.slice(outcome.start, outcome.end);
    const sent = decodeBatch(command.records);
    const due = outcome.duplicate && stored?.[0] === TRIMMED ? sent.map(() => TRIMMED) : sent;
    require(isDeepStrictEqual(stored, due), "exactly once", () =>
      `${node} acknowledges records at ${outcome.start} of ${command.name}, where ${stored} are`);
  }
  if (request.kind !== "query" || answer.kind !== "result") return;
  const { query } = request;
  const { result, index } = answer;
  checkResult(node, query, result, index, ledger);
  if (!("name" in query) || result.kind === "moved") return;
  const slot = ledger.slotOfLog(query.name, index) ?? request.slot ?? slotOf(query.name);
  require(hasSlot(ledger.slots(index), slot), "one owner", () =>
    `${node} answers for ${query.name} at ${index}, without its slot`);
  require(hasSlot(ledger.slots(readable ?? index), slot), "a split ends waits", () =>
    `${node} let a read of ${query.name} wait from ${index} to ${readable}`);
}

function checkResult(node: string, query: Query, result: QueryResult, index: number, ledger: Ledger): void {
  // The model of `workloads/changes/` checks what a follower makes of its pages.
  if (query.kind === "pull" || query.kind === "backup" || query.kind === "changed-logs") return;
  const [given, due] = [gist(result), gistDue(query, result, index, ledger)];
  require(isDeepStrictEqual(given, due), "same answers", () =>
    `${node} answers ${JSON.stringify(query)} at ${index} with ${JSON.stringify(given)}, not ${JSON.stringify(due)}`);
}

/** The parts of a result that the ledger knows too. */
function gist(result: QueryResult): unknown {
  switch (result.kind) {
    case "page":
      // A reader that may wait for its log gets an empty page instead.
      if (result.log === 0) return "no log";
      return [result.log, result.tail, result.state, recordsIn(result.batches, result.from, result.next)];
    case "description":
      return [result.log, result.tail, result.state];
    case "metadata-list":
      return result.entries.map(({ key, version, value }) => [key, version, [...value]]);
    case "names":
      return result.names;
    case "logs":
      return result.logs.map(({ name }) => name);
    case "ends":
      return result.ends.map(({ name }) => name);
    case "moved":
      return { movedTo: result.slot };
    default:
      return "no log";
  }
}

function gistDue(query: Query, result: QueryResult, index: number, ledger: Ledger): unknown {
  const isListing = result.kind === "names" || result.kind === "logs";
  // The node's own clock decides when a log expires.
  const hasExpired = (name: string): boolean =>
    ledger.version(name, index)?.state.expiresAt !== null &&
    (isListing ? !(gist(result) as readonly string[]).includes(name) : gist(result) === "no log");
  const isThere = (name: string): boolean =>
    ledger.version(name, index)?.deleted === false &&
    ledger.pointer(name, index) === null &&
    !hasExpired(name);
  if (query.kind === "ends") return query.names.filter(isThere);
  const listed = ({ prefix, after }: NameRange): string[] =>
    ledger.names.filter((name) => name.startsWith(prefix) && name > (after ?? "")).filter(isThere);
  if (query.kind === "names") return listed(query).slice(0, query.limit);
  if (query.kind === "logs" && result.kind === "logs")
    return listed(query).filter((name) => name <= (result.next ?? name));
  if (!("name" in query)) return ledger.names.filter(isThere);
  const movedTo = ledger.pointer(query.name, index);
  if (movedTo !== null) return { movedTo };
  const version = ledger.version(query.name, index);
  if (version === null || !isThere(query.name)) return "no log";
  // Such a reader also waits while its log is being restored.
  if (result.kind === "page" && result.log === 0 && isBeingRestored(version)) return "no log";
  const { log, records } = version;
  const state = { ...version.state, earliest: earliestOf(version) };
  if (result.kind === "page") return [log, records.length, state, records.slice(result.from, result.next)];
  return query.kind === "metadata-list" ? metadataOf(version, query) : [log, records.length, state];
}

/** During a restore, a log begins after its last gap, and after the records that the backup had trimmed. */
function earliestOf({ records, state: { earliest, restored } }: Version): number {
  if (restored === null || restored.denseFrom === null) return earliest;
  return Math.max(earliest, restored.denseFrom, Math.min(restored.trimmedTo, records.length));
}

const metadataOf = ({ metadata }: Version, { prefix, limit }: MetadataQuery): unknown =>
  [...metadata]
    .filter(([key]) => key.startsWith(prefix))
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .slice(0, limit)
    .map(([key, one]) => [key, one.version, [...one.value]]);

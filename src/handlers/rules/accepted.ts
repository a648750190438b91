/**
 * What a log has accepted for a handler: records of which versions, and calls from where on (decision 63).
 *
 * The entry that appends the records also stores this. So no leader has a record without knowing which code
 * it needs, although records have no version of their own.
 */
import type { SchemaVersion } from "../../log/types.ts";
import { matchesGlob } from "./pattern.ts";

export interface AcceptedVersions {
  /** At most one range for each version above 0. */
  readonly versions: readonly VersionRange[];
  /**
   * The first call that the handler may apply, or null if there is none. An earlier one came with an import,
   * or was made before `handlers rm`. Its caller may have been told that it failed, and nobody knows now.
   */
  readonly firstCall: number | null;
}

/** The first record that was accepted under a version is at `from`, and the last one is before `until`. */
export interface VersionRange {
  readonly version: number;
  readonly from: number;
  readonly until: number;
}

export const nothingAccepted: AcceptedVersions = { versions: [], firstCall: null };

interface VersionedHandler {
  readonly name: string;
  readonly version: number;
  readonly pattern: string;
}

/** What code with these handlers says about the records that it accepts or emits. */
export function schemaVersionsOf(handlers: readonly VersionedHandler[]): readonly SchemaVersion[] {
  const versioned = handlers.filter(({ version }) => version > 0);
  return versioned.map(({ name, version, pattern }) => ({ reader: name, version, pattern }));
}

/** The schemas that apply to one log, without their patterns. */
export function schemaVersionsForLog(
  log: string,
  schemas: readonly SchemaVersion[],
): readonly SchemaVersion[] {
  const matching = schemas.filter(({ pattern }) => pattern === undefined || matchesGlob(pattern, log));
  return matching.map(({ reader, version }) => ({ reader, version }));
}

export function withVersionRange(accepted: AcceptedVersions, added: VersionRange): AcceptedVersions {
  const { from } = accepted.versions.find(({ version }) => version === added.version) ?? added;
  const others = accepted.versions.filter(({ version }) => version !== added.version);
  return { ...accepted, versions: [...others, { ...added, from: Math.min(from, added.from) }] };
}

/** Drops the ranges that have no record from `seq` on. */
export function withoutRangesBefore(accepted: AcceptedVersions, seq: number): AcceptedVersions {
  return { ...accepted, versions: accepted.versions.filter(({ until }) => until > seq) };
}

export const mayApplyCall = ({ firstCall }: AcceptedVersions, seq: number): boolean =>
  firstCall !== null && firstCall <= seq;

/** The lowest version that may handle all records from `from` up to `until`. */
export function versionNeeded({ versions }: AcceptedVersions, from: number, until: number): number {
  const overlapping = versions.filter((range) => range.from < until && from < range.until);
  return Math.max(0, ...overlapping.map(({ version }) => version));
}

const DEPLOY_FORWARD = "Deploy forward, to that version or a higher one.";

export const tooNewError = (subject: string, needed: number, present: number): string =>
  `${subject} has version ${needed}, but the code has only ${present}. ${DEPLOY_FORWARD}`;

export const oldCallError = (seq: number): string =>
  `Record ${seq} is a call from before an import or \`handlers rm\`, and may have failed then. To skip it, ` +
  `replay this log from ${seq + 1}. To apply it and all later calls, replay this log from ${seq}.`;

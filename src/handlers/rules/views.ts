/**
 * Decides whether a node may send a state to its readers, while deployments mix (decision 65).
 *
 * A handler's *view* is a digest of all that decides what its readers get: its logs, the shape of its state,
 * and the exposed fields. The Worker sends its views with each request, and the shard stores them. A node may
 * keep old code for minutes, so it only trusts its own list of fields if the shard has the same view.
 */

import type { StoredState } from "./app-state.ts";
import type { Declaration } from "./invocation.ts";
import type { NewestVersion } from "./state.ts";

/** Older code renews its dispute this often. It counts as gone after twice this time. */
export const DISPUTE_MS = 60_000;

/** A prime that keeps each step of the hash below 2^53. */
const MODULUS = 2 ** 44 - 17;

/**
 * Hashes the options that decide what a reader sees of a handler's state. Only the application chooses the
 * input, so a polynomial hash will do. SHA-256 would slow a cold start.
 */
export function viewHashOf({ name, pattern, version, stateShape, expose }: Declaration): number {
  const text = JSON.stringify([name, pattern, version, stateShape?.initial.fields, expose?.state]);
  let hash = 0;
  for (let at = 0; at < text.length; at += 1) hash = (hash * 257 + text.charCodeAt(at)) % MODULUS;
  return hash;
}

export const viewHashesOf = (handlers: readonly Declaration[]): readonly number[] =>
  handlers.filter(({ hasState }) => hasState).map(viewHashOf);

/** The code that has sent a request. Runners, sessions, streams and other shards send no views. */
interface Code {
  readonly version: number;
  readonly views: readonly number[] | undefined;
}

/** What a shard knows after a request from `code`. Returns `known` itself if there is nothing to store. */
export function versionAfterRequest(
  known: NewestVersion,
  { version, views }: Code,
  now: number,
): NewestVersion {
  if (version > known.version) return { version, seenAt: now, ...(views && { views }) };
  if (views === undefined) return known;
  if (version < known.version) return afterOlderCode(known, views, now);

  const { dispute, ...settled } = known;
  const isSettled = dispute !== undefined && Math.abs(now - dispute.at) >= 2 * DISPUTE_MS;
  return isSettled || views.join() !== known.views?.join() ? { ...settled, views } : known;
}

/**
 * Suppose that a release exposes the reserve by mistake, and is rolled back. The newest version is then the
 * wrong one, and busy nodes still run it. So a view also stops counting while older code lacks it.
 */
function afterOlderCode(known: NewestVersion, views: readonly number[], now: number): NewestVersion {
  const { views: disputed = [], at = now } = known.dispute ?? {};
  const lacking = known.views?.filter((view) => !views.includes(view)) ?? [];
  const isStored = (view: number) => disputed.includes(view) && Math.abs(now - at) < DISPUTE_MS;
  if (lacking.every(isStored)) return known;
  return { ...known, dispute: { views: [...new Set([...disputed, ...lacking])], at: now } };
}

/** Whether all code that a shard knows of has this view. Without `version_metadata`, it knows of none. */
export function isViewAgreed(known: NewestVersion | null, view: number): boolean {
  if (known === null) return true;
  return known.views?.includes(view) === true && !known.dispute?.views.includes(view);
}

/** Whether a stored state needs neither a migration nor a new field. */
export function hasCurrentShape(stored: StoredState, initial: StoredState): boolean {
  const fields = new Set(stored.fields);
  return stored.version === initial.version && initial.fields.every((field) => fields.has(field));
}

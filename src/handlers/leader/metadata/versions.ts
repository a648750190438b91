/**
 * Tracks the newest version of the application's code that has written to a shard (decision 48).
 *
 * Invariant: a version is in the Raft log before anything that it wrote. So a leader that has a record also
 * knows a version that is at least as new as the record's.
 */

import type { ExpectedCode } from "../../rules/invocation.ts";
import { handlerKeys } from "../../rules/keys.ts";
import type { NewestVersion } from "../../rules/state.ts";
import { versionAfterRequest } from "../../rules/views.ts";
import type { HandlerMetadata } from "./metadata.ts";

export class Versions {
  readonly #store: HandlerMetadata;
  #cached: NewestVersion | null = null;

  constructor(store: HandlerMetadata) {
    this.#store = store;
  }

  get #known(): NewestVersion {
    this.#cached ??= this.#store.get(handlerKeys.version()) ?? { version: 0, seenAt: 0 };
    return this.#cached;
  }

  get newest(): Pick<ExpectedCode, "version" | "knownForMs"> {
    const { version, seenAt } = this.#known;
    // If an earlier leader's clock was a day ahead, a rollback must not stall the handlers for a day.
    return { version, knownForMs: Math.abs(this.#store.deps.host.now() - seenAt) };
  }

  /** Call this before proposing what a version has produced. Returns false if the leader accepts no entry. */
  record(version = 0, views?: readonly number[]): boolean {
    const known = versionAfterRequest(this.#known, { version, views }, this.#store.deps.host.now());
    if (known === this.#known) return true;
    this.#cached = null;
    this.#store.createLog();
    return this.#store.put(handlerKeys.version(), known);
  }
}

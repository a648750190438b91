import type { MapChange } from "../../../base/map-change.ts";
import type { HandlerControl } from "../../rules/state.ts";
import { Cursors } from "../cursors/cursors.ts";
import { RetentionGuard } from "../cursors/retention.ts";
import type { HandlerDeps } from "../host.ts";
import { type DueHints, HandlerMetadata } from "./metadata.ts";
import { Versions } from "./versions.ts";

/** What saves a leader reads after it was evicted in its sleep. */
export interface StoreHints extends DueHints {
  readonly cursors: readonly (readonly [handler: string, firstDue: string | null])[];
}

/** What a shard stores about its handlers, together with the cursors that its leader has in memory. */
export class HandlerStore extends HandlerMetadata {
  readonly versions = new Versions(this);
  readonly retention = new RetentionGuard(this);
  readonly #hints: Map<string, string | null>;
  readonly #cursors = new Map<string, Cursors>();

  constructor(deps: HandlerDeps, hints?: StoreHints) {
    super(deps, hints);
    this.#hints = new Map(hints?.cursors);
  }

  /** The handler must have a control. */
  cursorsOf(handler: string): Cursors {
    const cursors = this.#cursors.get(handler) ?? new Cursors(this, handler, this.#hints.get(handler));
    this.#hints.delete(handler);
    this.#cursors.set(handler, cursors);
    return cursors;
  }

  override writeControl(
    handler: string,
    control: HandlerControl | null,
    changes?: readonly MapChange[],
  ): boolean {
    if (control === null) this.#cursors.delete(handler);
    return super.writeControl(handler, control, changes);
  }

  sleep(timers: DueHints["timers"]): StoreHints {
    const cursors = Array.from(this.#cursors, ([name, { firstDue }]) => [name, firstDue] as const);
    return { cursors, timers, results: this.results.head };
  }
}

/** The values of the commit a38fe576, as far as the copy looks at them. */

import { unpack } from "../../src/base/packed.ts";
import type { CallResult } from "../../src/handlers/rules/app-state.ts";
import type { Letter } from "../../src/handlers/rules/letters.ts";
import type { Cursor, HandlerControl, Timer } from "../../src/handlers/rules/state.ts";
import type {
  BatchStep,
  FinishStep,
  LogId,
  LogState,
  ProducerTuple,
  RestoreStep,
  Seq,
} from "../../src/log/types.ts";

export type OldProducer = Omit<ProducerTuple, "fingerprint"> & { readonly fingerprint?: number };

export type OldControl = Omit<HandlerControl, "pattern" | "formerPatterns">;

export interface OldLog {
  readonly id: LogId;
  readonly name: string;
  readonly deleted: boolean;
  readonly tail: Seq;
  /** The time of its last entry. */
  readonly timestamp: number;
  /** Its `closedBy` is an `OldProducer`. */
  readonly state: LogState;
  /** Set if the archive has lost some of its records. */
  readonly hasGap?: true;
  readonly handlers: readonly {
    readonly name: string;
    /** One for each pattern that the handler has had. */
    readonly passes: { readonly watermarks: readonly { readonly pattern: string }[] };
    readonly appState: OldValues["state"] | null;
    readonly results: readonly OldValues["results"][];
  }[];
}

/** What the steps of a handler hold. */
export interface OldValues {
  readonly results: readonly CallResult[];
  readonly letters: readonly (Letter & { readonly isInOldState?: true })[];
  readonly timer: Timer;
  readonly cursor: Omit<Cursor, "stateStart">;
  readonly state: { readonly state: string | null; readonly results: readonly CallResult[] };
}

export function decodeOld<Kind extends keyof OldValues>(_kind: Kind, bytes: Uint8Array): OldValues[Kind] {
  return unpack(bytes)[0] as OldValues[Kind];
}

/** In each log, a handler's cursor comes after its other steps. */
export type OldHandlerStep = { readonly handler: string; readonly value: Uint8Array } & (
  | { readonly kind: "results" | "letters" | "timer" }
  | { readonly kind: "cursor"; readonly state: Uint8Array | null }
);

export type OldStep =
  | Extract<RestoreStep, { kind: "begin" | "skip" | "consumer" | "snapshot" | "forgotten" }>
  | (Omit<BatchStep, "producer"> & { readonly producer: OldProducer | null })
  | (Omit<FinishStep, "producer" | "state"> & {
      readonly producer: OldProducer | null;
      readonly state: Omit<FinishStep["state"], "closedBy"> & { readonly closedBy: OldProducer | null };
    })
  | OldHandlerStep;

export interface OldCommand {
  readonly name: string;
  readonly step: OldStep;
}

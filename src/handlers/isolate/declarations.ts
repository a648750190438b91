import type { StandardSchemaV1 } from "@standard-schema/spec";
import { isolateLocal } from "../../isolate/isolate-local.ts";
import type { StoredState } from "../rules/app-state.ts";
import type { Declaration } from "../rules/invocation.ts";

/** What a handler's options `state`, `version` and `migrations` make of states. */
export interface StateShape {
  readonly initial: StoredState;
  /** A state as this code uses it. Throws if it is from a newer version, or its migration fails. */
  migrated(stored: StoredState | null): StoredState;
  /** Throws if the value can't be a state. */
  toJson(value: unknown): string;
}

/** A declaration, with what the Worker needs to serve calls and reads of the state. */
export interface WorkerDeclaration extends Declaration {
  readonly schema: StandardSchemaV1 | undefined;
  readonly stateShape: StateShape | null;
  /** Spells an id as the handler's family does. Without a family, the spelling is the default. */
  encodeId(id: string): string;
  /** What users may send, and which fields they may see. Null if they may not call, or not read. */
  readonly expose: {
    readonly call: StandardSchemaV1 | null;
    /** Limits the body of a user's call, and its stored value. The header with the caller comes on top. */
    readonly maxCallBytes: number;
    readonly state: readonly string[] | null;
  };
}

/**
 * The handlers that this version of the code declares. Nodes load the Worker's module too, so they see the
 * same list.
 */
export const declarations = isolateLocal((): WorkerDeclaration[] => []);

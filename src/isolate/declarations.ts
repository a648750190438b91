import type { StandardSchemaV1 } from "@standard-schema/spec";
import type { Declaration } from "../core/handlers/invocation.ts";

/** The option `state`, with the names of its top-level fields. */
export interface InitialState {
  readonly json: string;
  readonly fields: readonly string[];
}

/** A declaration, with what the Worker needs to serve calls and reads of the state. */
export interface WorkerDeclaration extends Declaration {
  readonly schema: StandardSchemaV1 | undefined;
  readonly initialState: InitialState | null;
  readonly expose: readonly ("call" | "state")[];
}

/**
 * The handlers that this version of the code declares. Nodes load the Worker's module too, so they see the
 * same list.
 */
export const declarations: WorkerDeclaration[] = [];

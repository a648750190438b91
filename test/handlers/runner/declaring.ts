/** `handle` and `handleBatch` with their real types. The real ones only load in workerd. */
import type * as entry from "../../../src/handlers/handle.ts";
import { type Definition, define, type HandlerOptions } from "../../../src/handlers/runner/definition.ts";
import { register } from "../../../src/handlers/runner/registry.ts";

const declaring =
  (form: Definition["form"]) =>
  (name: string, options: HandlerOptions, run: Definition["run"]): unknown =>
    register(define(name, options, { form, run }));

export const handle = declaring("record") as typeof entry.handle;
export const handleBatch = declaring("batch") as typeof entry.handleBatch;

/** `handle` and `handleBatch` with their real types. The real ones only load in workerd. */
import type * as entry from "../../../../src/handlers/handle.ts";
import {
  defineHandler,
  type HandlerDefinition,
  type HandlerOptions,
} from "../../../../src/handlers/runner/definition.ts";
import { registerHandler } from "../../../../src/handlers/runner/registry.ts";

const declaring =
  (form: HandlerDefinition["form"]) =>
  (name: string, options: HandlerOptions, run: HandlerDefinition["run"]): unknown =>
    registerHandler(defineHandler(name, options, { form, run }));

export const handle = declaring("record") as typeof entry.handle;
export const handleBatch = declaring("batch") as typeof entry.handleBatch;

import type { Declaration } from "../../core/handlers/invocation.ts";

/** The handlers of this version of the code. Nodes run the Worker's module too, so each knows them. */
export const declarations: Declaration[] = [];

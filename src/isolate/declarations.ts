import type { Declaration } from "../core/handlers/invocation.ts";

/**
 * The handlers that this version of the code declares. Nodes load the Worker's module too, so they see the
 * same list.
 */
export const declarations: Declaration[] = [];

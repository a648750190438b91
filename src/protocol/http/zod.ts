/**
 * Re-exports Zod. Import this file as a namespace, so that a bundle has only the parts of Zod that are used,
 * and none of its translations. Describe a schema for the OpenAPI document with `.meta()`, which needs no
 * other library.
 *
 * This file must import both `zod` and `zod/v4`. If an application imports this package lazily, esbuild
 * initializes Zod lazily too. If another library then uses an entry point that is missing here, esbuild does
 * not initialize Zod for it, and the Worker crashes.
 */
export { ZodType } from "zod";
export * from "zod/v4";

/**
 * The metadata that makes a schema a named component of the OpenAPI document. Zod's own `id` would do that
 * too, but ids are global, and would collide with those of the application's schemas.
 */
export const openApiName = (refId: string) => ({ _internal: { refId } });

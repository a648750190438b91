import { extendZodWithOpenApi } from "@asteasolutions/zod-to-openapi";
import { ZodType, type z } from "zod";

/**
 * Zod, with `.openapi()`, which describes a schema in the OpenAPI document. Import it as a namespace. Then a bundle has only the
 * parts of Zod that are used, and none of its translations.
 *
 * This file must import both `zod` and `zod/v4`. It is loaded late, so esbuild delays the start of Zod. If another library in the Worker
 * uses an entry point that is missing here, esbuild does not start Zod for it, and the Worker crashes.
 */
export * from "zod/v4";

// The extension needs only this class of Zod.
extendZodWithOpenApi({ ZodType } as unknown as typeof z);

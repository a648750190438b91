import { extendZodWithOpenApi } from "@asteasolutions/zod-to-openapi";
import type { z } from "zod";
import { ZodType } from "zod";

/**
 * Zod, with `.openapi()`, which describes a schema in the OpenAPI document. Import it as a namespace. Then a bundle has only the
 * parts of Zod that are used, and none of its translations.
 */
export * from "zod";

// The extension needs only this class of Zod.
extendZodWithOpenApi({ ZodType } as unknown as typeof z);

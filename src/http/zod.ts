import { extendZodWithOpenApi } from "@asteasolutions/zod-to-openapi";
import type { z } from "zod";
import { ZodType } from "zod";

/**
 * Zod, with `.openapi()` for what the API's document says of a schema. Import it as a namespace. Then a bundle has only the
 * parts of Zod that are used, and none of its languages.
 */
export * from "zod";

// The extension needs only this class of Zod.
extendZodWithOpenApi({ ZodType } as unknown as typeof z);

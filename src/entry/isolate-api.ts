import { createApi } from "../routing/context.ts";
import { isolate } from "../routing/isolate.ts";

/** The state of this isolate. It remembers which nodes lead. */
export const api = createApi(isolate);

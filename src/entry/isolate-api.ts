import { declarations } from "../handlers/isolate/declarations.ts";
import { schemasOf } from "../handlers/rules/accepted.ts";
import { viewsOf } from "../handlers/rules/views.ts";
import { createApi } from "../routing/context.ts";
import { isolate } from "../routing/isolate.ts";
import { checkSetup } from "../routing/setup.ts";
import { warmUp } from "./warm-up.ts";

warmUp();

/** The state of this isolate. It remembers which nodes lead. */
export const api = createApi({
  ...isolate,
  schemas: () => schemasOf(declarations()),
  views: () => viewsOf(declarations()),
  checkSetup: (env, execution) => checkSetup(env, execution, declarations().length > 0),
});

import { declarations } from "../handlers/isolate/declarations.ts";
import { schemaVersionsOf } from "../handlers/rules/accepted.ts";
import { viewHashesOf } from "../handlers/rules/views.ts";
import { createApi } from "../routing/context.ts";
import { isolateWorld } from "../routing/isolate.ts";
import { checkSetup } from "../routing/setup.ts";
import { warmUp } from "./warm-up.ts";

warmUp();

/** The state of this isolate. It remembers which nodes lead. */
export const api = createApi({
  ...isolateWorld,
  schemas: () => schemaVersionsOf(declarations()),
  views: () => viewHashesOf(declarations()),
  checkSetup: (env, execution) => checkSetup(env, execution, declarations().length > 0),
});

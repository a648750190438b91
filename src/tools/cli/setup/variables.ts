import { optionsFrom } from "../../../protocol/platform/node-options.ts";
import { isLocalVariable } from "../../local/variables.ts";
import { describeError } from "../failure.ts";
import type { Environment } from "./config.ts";
import type { Fault } from "./draft.ts";

/** The variables must be known, and have values that the Worker accepts. */
export function* variableFaults({ file, settings }: Environment): Generator<Fault> {
  const vars: Record<string, string> = {};
  for (const [name, value] of Object.entries(settings.vars ?? {})) {
    if (!name.startsWith("TIMBERLINE_")) continue;
    if (name === "TIMBERLINE_LOCAL") {
      yield { file, text: `${name} can open a deployed API to everyone. Move it from vars to .dev.vars.` };
    } else if (!isLocalVariable(name)) {
      yield { file, isWarning: true, text: `Timberline has no variable ${name}. Check its spelling.` };
    } else if (/_(TOKEN|SECRET)/.test(name)) {
      yield { file, isWarning: true, text: `${name} is a secret. Set it with \`wrangler secret put\`.` };
    } else if (typeof value !== "string") {
      yield { file, text: `${name} must be a string. Write "${value}".` };
    } else {
      vars[name] = value;
    }
  }
  try {
    optionsFrom(vars);
  } catch (error) {
    yield { file, text: describeError(error) };
  }
}

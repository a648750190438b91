import type { Assumption } from "../../../../src/tools/rehearsal/assumptions.ts";
import { type PlatformProbeEnv, runProgram } from "../../../../src/tools/rehearsal/platform-probe.ts";

export { PlatformProbe } from "../../../../src/tools/rehearsal/platform-probe.ts";

export default {
  async fetch(request: Request, env: PlatformProbeEnv): Promise<Response> {
    return runProgram(env, (await request.text()) as Assumption);
  },
};

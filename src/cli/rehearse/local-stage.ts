import { join } from "node:path";
import { compatibilityDate } from "../../local/manifest.ts";
import { Platform } from "../../local/requests.ts";
import { type Runtime, startRuntime } from "../../local/runtime.ts";
import { trialObjects } from "../../rehearsal/protocol.ts";
import type { Work } from "../cost/prices.ts";
import { say } from "../output.ts";
import type { Stage, TrialWorker } from "./stage.ts";

/** The trial Worker under the strict runtime. Unlike a usual local cluster, it has the variables of production. */
export class LocalStage implements Stage {
  readonly title = "On one machine, under the strict runtime";
  readonly #directory: string;
  #runtime: Runtime | null = null;
  #platform: Platform | null = null;

  constructor(directory: string) {
    this.#directory = directory;
  }

  async open({ script, vars, token }: TrialWorker): Promise<string> {
    this.#runtime = await startRuntime({
      name: "rehearsal",
      script,
      compatibilityDate,
      objects: trialObjects,
      vars: { ...vars, ADMIN_TOKEN: token },
      data: join(this.#directory, "data"),
      port: 0,
      onLog: ({ message }) => say(message),
    });
    this.#platform = new Platform(this.#runtime.url, token);
    return this.#runtime.url;
  }

  async billed(): Promise<Work> {
    if (this.#platform === null) throw new Error("The trial cluster has not started.");
    const { requests, rowsWritten, activeS } = await this.#platform.usage();
    return { requests, rows: rowsWritten, activeS };
  }

  async close(): Promise<void> {
    await this.#runtime?.stop();
  }
}

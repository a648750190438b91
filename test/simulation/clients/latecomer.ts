import { createCommand, defaultSettings } from "../../../src/log/state.ts";
import type { Command } from "../../../src/log/types.ts";
import { Client } from "./client.ts";
import { LATE_LOG as name } from "./log-names.ts";

/**
 * A latecomer fences a log, changes its retention, and deletes it. Some of its calls hang, and arrive after
 * newer ones.
 */
export class Latecomer extends Client {
  #changes = 0;

  protected act(): void {
    const { random, plan } = this.ground.world;
    if (random.chance(0.3)) this.#change(random.float() * 3 * plan.options.electionTimeoutMs, () => {});
    this.#change(0, () => this.start());
  }

  #change(hangsMs: number, then: () => void): void {
    this.ask({ kind: "command", command: this.#draw() }, then, hangsMs);
  }

  /** Each command sets a new value, so the log's state shows which command took effect. */
  #draw(): Command {
    const { random } = this.ground.world;
    if (random.chance(0.1)) return { kind: "delete", name };
    this.#changes += 1;
    if (random.chance(0.5)) return { kind: "fence", name, token: `${name}/${this.#changes}` };
    const settings = {
      ...defaultSettings,
      retention: { ...defaultSettings.retention, records: this.#changes },
    };
    return createCommand(name, { settings, existing: "set" });
  }
}

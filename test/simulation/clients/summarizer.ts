import { APP_SNAPSHOT_KEY } from "../../../src/log/metadata.ts";
import { toSeq } from "../../../src/log/types.ts";
import { logName } from "./log-names.ts";
import { LogUser } from "./log-user.ts";

const deeds = ["save", "save", "save", "read", "read", "read", "append", "append", "delete"] as const;

/** Saves, reads and deletes the snapshots of the logs that forkers trim, fork, delete and create again. */
export class Summarizer extends LogUser {
  protected act(): void {
    const { histories, world } = this.ground;
    const { random } = world;
    const log = histories.log(logName("forked", random.below(2)));
    const { name, knownTail } = log;
    const deed = random.pick(deeds);
    const before = toSeq(random.between(Math.max(0, knownTail - 4), knownTail + 1));
    if (deed === "read") this.read(log, { at: "snapshot" });
    else if (deed === "append") this.append(log, { closes: false });
    else if (deed === "save")
      this.command(log, { kind: "snapshot", name, before, value: Uint8Array.of(random.below(256)) });
    else
      this.command(log, {
        kind: "metadata",
        name,
        key: APP_SNAPSHOT_KEY,
        value: null,
        expectedVersion: null,
      });
  }
}

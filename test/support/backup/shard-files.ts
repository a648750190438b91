import { SLOTS, shardNameAt } from "../../../src/log/slot.ts";
import { createCommand } from "../../../src/log/state.ts";
import type { Command } from "../../../src/log/types.ts";
import { run } from "../log/state-machine/machine.ts";
import { appendTo, forkOf } from "../node/database/fixture.ts";
import type { Harness } from "../worker/api/harness.ts";
import { fileOf, nameIn } from "./files.ts";
import { backUp } from "./rounds.ts";
import { SmallShard } from "./small-shard.ts";

export const gone = nameIn(2, "gone");
export const deep = `${gone}~deep`;

/** A file with a shard for each of these machines, as they are. */
export async function fileOfShards(archives: readonly SmallShard[]): Promise<string> {
  const shards = archives.map((archive, at) =>
    backUp(archive, {
      shard: { name: shardNameAt("main", (at * SLOTS) / archives.length), shards: archives.length },
    }),
  );
  return fileOf(Buffer.concat((await Promise.all(shards)).flat()));
}

export const fillsOf = async (api: Harness, name: string) =>
  (await api.read(name)).json.records.map(({ base64 }: { base64: string }) => atob(base64).charCodeAt(0));

/**
 * In the second shard, `name` is a fork with a fork of its own. The first shard has a newer log of that
 * name.
 */
export function fileWithHiddenLog(name: string, last: readonly Command[] = []): Promise<string> {
  const [home, other] = [new SmallShard(), new SmallShard()];
  const forks = [forkOf(gone, name), appendTo(name, { fill: 2 }), forkOf(name, deep)];
  run(other, [createCommand(gone), appendTo(gone, { fill: 1 }), ...forks, ...last], { now: 1_000 });
  run(home, [createCommand(name), appendTo(name, { fill: 3 })], { now: 2_000 });
  return fileOfShards([home, other]);
}

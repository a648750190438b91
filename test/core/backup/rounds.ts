import { allLogs, type Contents, contentsOf, type Selection } from "../../../src/core/backup/contents.ts";
import { type BackupReplayOptions, stepsOf } from "../../../src/core/backup/replay.ts";
import { encodeSection, sectionsOf } from "../../../src/core/backup/sections.ts";
import { decide } from "../../../src/core/log/decide.ts";
import { pack } from "../../../src/core/log/packed.ts";
import { firstSlotsOf, SLOTS } from "../../../src/core/log/slot.ts";
import type { RestoreCommand } from "../../../src/core/log/types.ts";
import { type Index, toIndex } from "../../../src/core/raft/types.ts";
import type { Storage } from "../../../src/node/storage/contract.ts";
import type { QueryRequest } from "../../../src/protocol/transport/requests.ts";
import type { RequestContext } from "../../../src/routing/context.ts";
import { BackupSource } from "../../../src/worker/api/cluster/backup-source.ts";
import { restoreCommands } from "../../../src/worker/api/cluster/restore.ts";
import { command, lastIndex, persist } from "../../node/storage/fixture.ts";
import type { SmallArchive } from "./small-archive.ts";

/**
 * Backs up a storage, `pageRows` rows at a time: those after an index. `between` may change it after each
 * section.
 */
export async function backUp(
  archive: SmallArchive,
  between: () => void = () => undefined,
  after: Index = toIndex(0),
  { shard = { name: "main", shards: 1 }, pageRows = 3 } = {},
): Promise<readonly Uint8Array[]> {
  const slots = firstSlotsOf({ shard: shard.name, shards: shard.shards });
  let isFirst = true;
  const query = async (_call: unknown, _shard: unknown, request: () => QueryRequest) => {
    const { query: asked } = request();
    if (!isFirst) between();
    isFirst = false;
    const index = lastIndex(archive.storage);
    const small = asked.kind === "rows" ? { ...asked, bytesMax: 400 * pageRows, countMax: pageRows } : asked;
    return { kind: "result", result: archive.ask(small, index, slots), index };
  };
  const api = {
    router: { query },
    world: { now: () => 5_000 },
  };
  const source = new BackupSource(() => ({ api, shard }) as unknown as RequestContext);
  const first = await source.firstAfter(after);
  const sections: Uint8Array[] = [];
  for await (const section of source.sectionsAfter(after, first, { since: 1 })) sections.push(section);
  if (slots.from > 0 && slots.until === SLOTS) sections.push(encodeSection({ kind: "seal" }));
  return sections;
}

/** Bytes in pieces of this size. */
export async function* inPieces(sections: readonly Uint8Array[], size = 1_000): AsyncGenerator<Uint8Array> {
  const whole = Buffer.concat(sections);
  for (let at = 0; at < whole.length; at += size) yield whole.subarray(at, at + size);
}

/** The steps that bring back all logs, or those that `select` chooses. */
export async function stepsFrom(
  file: readonly Uint8Array[],
  options: Partial<BackupReplayOptions> = {},
  select: (contents: Contents) => Selection = allLogs,
): Promise<readonly RestoreCommand[]> {
  const contents = await contentsOf(sectionsOf(inPieces(file)));
  const all = { from: "file", keepsAll: false, tails: new Map<string, number>(), ...options };
  const steps: RestoreCommand[] = [];
  for await (const step of stepsOf(() => sectionsOf(inPieces(file)), select(contents), all)) steps.push(step);
  return steps;
}

/** Does each step as the server reads it. None may be refused. */
export function take(
  storage: Storage,
  steps: readonly RestoreCommand[],
  { now = 9_000, between = (): void => undefined } = {},
): void {
  for (const step of restoreCommands(new Uint8Array(pack(steps))) as RestoreCommand[]) {
    between();
    const last = lastIndex(storage);
    const decision = decide(step, storage.view(last), now);
    if (decision.kind === "propose") storage.write(persist({ append: [command(last + 1, decision.entry)] }));
    else if (decision.outcome.kind !== "restored")
      throw new Error(`${JSON.stringify(step)} got ${JSON.stringify(decision.outcome)}`);
  }
}

/** Removes the rows that are obsolete now. */
export function compact(storage: Storage): void {
  const index = lastIndex(storage);
  const before = storage.load()?.snapshot.index ?? 0;
  if (index > before)
    storage.write(
      persist({ snapshot: { metadata: { index, term: 1, readableIndex: toIndex(0) }, rows: [] } }),
    );
  while (!storage.collectGarbage(100));
}

import { copyStart } from "../../../src/backup/changes.ts";
import { type BackupContents, type RestoreSelection, selectAllLogs } from "../../../src/backup/contents.ts";
import { type BackupReplayOptions, generateRestoreSteps } from "../../../src/backup/replay.ts";
import { encodeSection, readSections } from "../../../src/backup/sections.ts";
import { pack } from "../../../src/base/packed.ts";
import { readBackup } from "../../../src/handlers/backup/read-backup.ts";
import { firstSlotsOf, SLOTS, type Slots } from "../../../src/log/slot.ts";
import { isBeingRestored } from "../../../src/log/state.ts";
import type { RestoreCommand } from "../../../src/log/types.ts";
import type { Query, QueryRequest } from "../../../src/protocol/transport/requests.ts";
import type { Index } from "../../../src/raft/types.ts";
import type { RequestContext } from "../../../src/routing/context.ts";
import { BackupSource } from "../../../src/worker/api/backup/backup-source.ts";
import { parseRestoreCommands } from "../../../src/worker/api/backup/restore.ts";
import { checkBookkeeping } from "../../simulation/checks/recount.ts";
import type { Machine } from "../log/state-machine/machine.ts";

/** Backs up a shard in parts of `bytesMax`. `between` may change it after each. */
export async function backUp(
  node: { readonly lastIndex: Index; ask(query: Query, slots: Slots): unknown },
  {
    between = (): void => undefined,
    from = copyStart,
    shard = { name: "main", shards: 1 },
    bytesMax = 300,
  } = {},
): Promise<readonly Uint8Array[]> {
  const slots = firstSlotsOf({ shard: shard.name, shards: shard.shards });
  let isFirst = true;
  const query = async (_call: unknown, _shard: unknown, request: () => QueryRequest) => {
    const { query: asked } = request();
    if (!isFirst) between();
    isFirst = false;
    const result = node.ask(asked.kind === "backup" ? { ...asked, bytesMax } : asked, slots);
    return { kind: "result", result, index: node.lastIndex };
  };
  const api = {
    router: { query },
    membership: { present: () => ({ members: [] }) },
    world: { now: () => 5_000 },
  };
  const source = new BackupSource(() => ({ api, shard }) as unknown as RequestContext);
  const first = await source.firstPart(from);
  const sections: Uint8Array[] = [];
  for await (const section of source.sections(first, { since: 1 })) sections.push(section);
  if (slots.from > 0 && slots.until === SLOTS) sections.push(encodeSection({ kind: "seal" }));
  return sections;
}

/** Bytes in pieces of this size. */
export async function* inPieces(sections: readonly Uint8Array[], size = 1_000): AsyncGenerator<Uint8Array> {
  const whole = Buffer.concat(sections);
  for (let at = 0; at < whole.length; at += size) yield whole.subarray(at, at + size);
}

/** The steps that bring back all logs, or those that `select` chooses. It sorts two batches at a time. */
export async function stepsFrom(
  file: readonly Uint8Array[],
  options: Partial<BackupReplayOptions> = {},
  select: (contents: BackupContents) => RestoreSelection = selectAllLogs,
): Promise<readonly RestoreCommand[]> {
  const contents = await readBackup(readSections(inPieces(file)));
  const all = { from: "file", epoch: 1, keepsAll: false, tails: new Map<string, number>(), ...options };
  const steps: RestoreCommand[] = [];
  for await (const step of generateRestoreSteps(() => readSections(inPieces(file)), select(contents), all, 2))
    steps.push(step);
  return steps;
}

/** Does each step as the server reads it. None may be refused. */
export function take(
  machine: Machine,
  steps: readonly RestoreCommand[],
  { now = 9_000, between = (): void => undefined } = {},
): void {
  for (const step of parseRestoreCommands(new Uint8Array(pack(steps))) as RestoreCommand[]) {
    between();
    machine.now = now;
    const outcome = machine.run(step);
    if (outcome.kind !== "restored")
      throw new Error(`${JSON.stringify(step)} got ${JSON.stringify(outcome)}`);
  }
  // An incomplete log keeps the batches before its gaps, which a recount would not expect.
  const logs = machine.view.heads(steps.map(({ name }) => name));
  if (!logs.some(({ incarnation }) => isBeingRestored(incarnation))) checkBookkeeping(machine.map);
}

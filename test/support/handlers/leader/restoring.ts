import { readSections } from "../../../../src/backup/sections.ts";
import { pack } from "../../../../src/base/packed.ts";
import { checkStep } from "../../../../src/handlers/api/restore.ts";
import { readBackup } from "../../../../src/handlers/backup/read-backup.ts";
import { controlForRestorePhase } from "../../../../src/handlers/rules/restore.ts";
import {
  type RestoreCommand,
  type RestoreStep,
  type Seq,
  type StoredBatch,
  toSeq,
} from "../../../../src/log/types.ts";
import { parseRestoreCommands } from "../../../../src/worker/api/backup/restore.ts";
import { backUp, inPieces, stepsFrom } from "../../backup/rounds.ts";
import { HandlerApp, minuteMs } from "./handler-app.ts";

type File = readonly Uint8Array[];

/** A new cluster, some time after the original was made. */
export async function laterApp(ms = 5 * minuteMs): Promise<HandlerApp> {
  const app = new HandlerApp();
  await app.pass(ms);
  return app;
}

export async function fileOf(app: HandlerApp, shards = ["main"]): Promise<File> {
  const parts = shards.map((name) => {
    const { deps } = app.cluster.node(app.leader(name));
    if (deps === null) throw new Error("the leader is no member");
    const node = { lastIndex: deps.storage.appliedIndex, ask: deps.replica.result.bind(deps.replica) };
    return backUp(node, { shard: { name, shards: shards.length }, bytesMax: 5_000 });
  });
  return (await Promise.all(parts)).flat();
}

/** Sends the steps that `timberline import` makes of an export. */
export function importLog(app: HandlerApp, name: string, start: Seq, batches: readonly StoredBatch[]): void {
  const createdAt = batches[0]?.timestamp ?? app.now;
  const tail = toSeq(start + batches.reduce((sum, { count }) => sum + count, 0));
  const state = { earliest: start, closed: false, closedBy: null, fencingToken: null, writerSeq: null };
  const steps: readonly RestoreStep[] = [
    { kind: "begin", start, beyond: toSeq(0), createdAt, contentType: null, fork: null },
    ...batches.map((batch) => ({ ...batch, kind: "batch", producer: null }) as const),
    { kind: "finish", state, tail, timestamp: app.now, producer: null, deleted: false },
  ];
  const from = `import ${app.entries}`;
  for (const step of steps) app.do({ kind: "restore", name, from, step });
}

/** Sends each step twice, and restarts the nodes before any log is complete. */
export async function restore(app: HandlerApp, file: File, { shards = ["main"] } = {}) {
  const { controls } = await readBackup(readSections(inPieces(file)));
  const sendControls = (phase: "begin" | "end"): void => {
    for (const [handler, control] of controls)
      for (const shard of shards)
        app.ask(
          {
            kind: "handler",
            handler,
            operation: { kind: "restore", control: controlForRestorePhase(phase, control) },
          },
          shard,
        );
  };
  const steps = parseRestoreCommands(new Uint8Array(pack(await stepsFrom(file)))) as RestoreCommand[];
  sendControls("begin");
  for (const command of steps) {
    if (command.step.kind === "layer") checkStep(command.step.value);
    if (command.step.kind === "finish") app.restart();
    app.do(command);
    app.do(command);
  }
  sendControls("end");
  await app.pass(10_000);
}

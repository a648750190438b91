import type { ApiCall, Connection } from "../../../client/connection.ts";
import { isProblem } from "../../../client/errors.ts";
import type { LogDescription } from "../../../client/log-description.ts";
import { pause } from "../../../client/pause.ts";
import type { Timberline } from "../../../client/timberline.ts";
import { controlAt } from "../../../core/handlers/restore.ts";
import type { Control } from "../../../core/handlers/state.ts";
import { stepBytes } from "../../../core/log/decide-restore.ts";
import { RESTORE_STEPS_MAX } from "../../../core/log/limits.ts";
import { pack } from "../../../core/log/packed.ts";
import type { RestoreCommand } from "../../../core/log/types.ts";
import { CliError, exitCodes } from "../failure.ts";
import { type ProgressReporter, say } from "../output.ts";

/** The most bytes of records in one request. One step always fits. */
const BYTES_MAX = 524_288;

/** How long to wait for room in a full cluster, and the pause between two attempts, ms. */
const [fullMs, fullPauseMs] = [60_000, 500];

/** The answer of a cluster with several shards that has done only the first steps of a request. */
interface PartlyDone {
  readonly done: number;
}

/** Sends the steps in their order, one request at a time, and shows the progress towards `total` records. */
export async function sendSteps(
  connection: Connection,
  steps: AsyncIterable<RestoreCommand>,
  progress: ProgressReporter,
  total: number,
): Promise<void> {
  let done = 0;
  let isReported = false;
  /** Sends again while the cluster is full, because its archive may make room. Throws after the deadline. */
  const send = async (call: ApiCall, deadline: number): Promise<PartlyDone | undefined> => {
    try {
      return await connection.json(call);
    } catch (error) {
      if (!isProblem(error, "storage-full") || performance.now() > deadline) throw error;
      if (!isReported)
        say(
          "The cluster is full. Waiting up to a minute for room: trim or delete logs, unless the archive makes some.",
        );
      isReported = true;
      await pause(fullPauseMs);
      return send(call, deadline);
    }
  };
  for await (const commands of requestsOf(steps)) {
    for (let left = commands; left.length > 0; ) {
      const partly = await send(callWith(left), performance.now() + fullMs);
      left = left.slice(partly?.done ?? left.length);
    }
    done += commands.reduce((sum, { step }) => sum + (step.kind === "batch" ? step.count : 0), 0);
    progress(Math.min(done, total), total);
  }
}

/** Sends the controls of handlers. Between the two phases of a restore the handlers are paused. */
export async function sendControls(
  connection: Connection,
  controls: Iterable<readonly [handler: string, Control]>,
  phase: "begin" | "end",
): Promise<void> {
  for (const [handler, control] of controls)
    await connection.json(callWith([{ kind: "control", handler, control: controlAt(phase, control) }]));
}

const callWith = (commands: readonly object[]): ApiCall => ({
  method: "POST",
  path: "cluster/restore",
  headers: { "Content-Type": "application/vnd.timberline.restore" },
  body: new Uint8Array(pack(commands)),
  isRepeatable: true,
});

/**
 * Shards take the steps of a request side by side. A cursor or a whole log can lead to an output, which would
 * create its target if that has not begun yet. So those steps never share a request with an earlier `begin`.
 */
async function* requestsOf(steps: AsyncIterable<RestoreCommand>): AsyncGenerator<readonly RestoreCommand[]> {
  let commands: RestoreCommand[] = [];
  let bytes = 0;
  for await (const command of steps) {
    const { step } = command;
    const more = stepBytes(step);
    const isFull = commands.length === RESTORE_STEPS_MAX || (commands.length > 0 && bytes + more > BYTES_MAX);
    const mayEmit = step.kind === "cursor" || step.kind === "finish";
    if (isFull || (mayEmit && commands.some((earlier) => earlier.step.kind === "begin"))) {
      yield commands;
      commands = [];
      bytes = 0;
    }
    commands.push(command);
    bytes += more;
  }
  if (commands.length > 0) yield commands;
}

/**
 * The tails of the logs that an earlier run has begun, by name. `wanted` has the names of all logs to
 * restore. `only` is the single log to restore; null: the whole cluster. Throws `CliError` if a log with a
 * wanted name exists, but was not restored from the file that `from` names. The first run for a whole cluster
 * throws if the cluster has any log.
 */
export async function tailsOf(
  timberline: Timberline,
  from: string,
  wanted: ReadonlySet<string>,
  only: string | null,
): Promise<ReadonlyMap<string, number>> {
  const tails = new Map<string, number>();
  const others: string[] = [];
  for await (const { name, tail, restored } of existingLogs(timberline, only))
    if (restored?.from === from) tails.set(name, tail);
    else others.push(name);
  const conflict = tails.size === 0 ? others[0] : others.find((name) => wanted.has(name));
  if (conflict === undefined) return tails;
  const reason =
    only === null
      ? `the cluster has a log ${conflict} that this restore has not made. For an empty cluster, give the Worker's variable TIMBERLINE_CLUSTER a new name, and deploy. With one shard, you can delete that log instead. Single logs can be restored under other names, with --log and --as.`
      : `there is a log ${conflict} already. Choose another name.`;
  throw new CliError(`Nothing was done: ${reason}`, exitCodes.refused);
}

/**
 * Throws `CliError` if a restored log does not exist. `only` is the single log that was restored; null: the
 * whole cluster.
 */
export async function assertRestored(
  timberline: Timberline,
  names: readonly string[],
  only: string | null,
): Promise<void> {
  const missing = new Set(names);
  for await (const { name } of existingLogs(timberline, only)) missing.delete(name);
  if (missing.size === 0) return;
  throw new CliError(
    `These logs were deleted after an earlier run, and did not come back: ${[...missing].join(", ")}. Bring each back under another name.`,
  );
}

async function* existingLogs(timberline: Timberline, only: string | null): AsyncGenerator<LogDescription> {
  try {
    yield* only === null ? timberline.logs() : [await timberline.log(only).describe()];
  } catch (error) {
    if (!isProblem(error, "log-not-found")) throw error;
  }
}

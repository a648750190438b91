/** A chain of two handlers, and the bank. Each call may fail after it has done its work. */
import { type HandlerContext, handle, NonRetryableError } from "../../../../src/index.ts";
import { applyCommand, bankOptions } from "../../../simulation/bank/handler.ts";
import { chain, isFragile, type Output, targetsOf } from "./chain.ts";

export interface RunnerBindings {
  /** Crashes the runner of this call. */
  crash(): void;
}

/** The chances that a call fails, in each way. Only a fragile record is given up. */
const chances = { throws: 0.004, hangs: 0.0005, crashes: 0.001, givesUp: 0.5 };
const timeoutMs = 500;
const options = { maxBatchSize: 64, maxRetries: Number.POSITIVE_INFINITY, retryDelay: 5, timeout: timeoutMs };

const below = (limit: number): number => Math.floor(Math.random() * limit);

export function declareHandlers(): void {
  for (const [name, logs] of Object.entries(chain))
    handle<unknown, RunnerBindings>(name, { logs, ...options }, ({ seq }, context) =>
      run(name, seq, context),
    );
  handle("bank", { logs: "accounts/*", ...options, ...bankOptions }, async (record, context) => {
    const receipt = applyCommand(record, context);
    // A pool only grows while calls wait.
    if (Math.random() < 0.8) await scheduler.wait(below(100));
    await failSometimes(context.env as RunnerBindings);
    return receipt;
  });
}

/** No two calls emit the same. */
async function run(name: string, seq: number, context: HandlerContext<RunnerBindings>): Promise<void> {
  const { log, attempts, emit, env } = context;
  const targets = targetsOf(name, log);
  if (targets.length === 0) return;
  const [call, count] = [crypto.randomUUID().slice(0, 8), 1 + below(1 + below(3))];
  for (let nth = 0; nth < count; nth += 1) {
    const output: Output = { log, seq, attempts, call, nth, count };
    emit(targets[below(targets.length)] as string, { data: JSON.stringify(output) });
  }
  if (isFragile(seq) && Math.random() < chances.givesUp)
    throw new NonRetryableError("a letter was asked for");
  await failSometimes(env);
}

async function failSometimes(env: RunnerBindings): Promise<void> {
  if (Math.random() < chances.throws) throw new Error("a failure was asked for");
  // It ignores the signal, so the late call races with its successor.
  if (Math.random() < chances.hangs) await scheduler.wait(2 * timeoutMs * Math.random());
  if (Math.random() < chances.crashes) env.crash();
}

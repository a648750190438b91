import type { Handler } from "../../../../src/client/handler.ts";
import { WAIT_TIMEOUT_MS } from "../world/scene.ts";
import { until } from "../world/until.ts";

const pollMs = 100;

/** Waits until a handler has no records, outputs or timers left. Throws if that takes too long. */
export async function untilIdle(handler: Handler): Promise<void> {
  const isIdle = async (): Promise<boolean> => {
    const { status, lag, logs, timers, complete } = await handler.get();
    return status === "active" && complete && lag === 0 && timers === 0 && logs.length === 0;
  };
  if (!(await until(isIdle, WAIT_TIMEOUT_MS, pollMs)))
    throw new Error(`a handler does not catch up: ${JSON.stringify(await handler.get())}`);
}

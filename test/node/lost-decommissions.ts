import { onTestFinished, vi } from "vitest";
import { Machine } from "../simulation/splits/machine.ts";

/** In this test, no leader gets through to a former member. So each stays as it was at its removal. */
export function loseDecommissions(): void {
  const { ask } = Machine.prototype;
  const spy = vi.spyOn(Machine.prototype, "ask").mockImplementation(function (this: Machine, ...call) {
    if (call[1].kind !== "decommission") ask.apply(this, call);
  });
  onTestFinished(() => spy.mockRestore());
}

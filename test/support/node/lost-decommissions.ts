import { onTestFinished, vi } from "vitest";
import { ScriptedMachine } from "../../simulation/scripted/machine.ts";

/** In this test, no leader gets through to a former member. So each stays as it was at its removal. */
export function loseDecommissions(): void {
  const { prototype } = ScriptedMachine;
  const { ask } = prototype;
  const spy = vi.spyOn(prototype, "ask").mockImplementation(function (this: ScriptedMachine, ...call) {
    if (call[1].kind !== "decommission") ask.apply(this, call);
  });
  onTestFinished(() => spy.mockRestore());
}

import type { Random } from "../world/random.ts";
import type { Command } from "./handler.ts";

/** Draws a command for an account that may transfer to `others`. Its first one is a deposit. */
export function drawCommand(
  random: Random,
  id: string,
  others: readonly string[],
  isFirst: boolean,
): Command {
  const common = {
    id,
    amount: random.between(1, 9),
    failsUntil: random.chance(0.15) ? Date.now() + 1_000 : 0,
  };
  const deposit = { ...common, kind: "deposit", amount: random.between(10, 20) } as const;
  if (isFirst) return deposit;
  const to = random.pick(others);
  const delayMs = random.pick([1, 300, 300, 1_500, 1_500, 6_000]);
  return random.pick<Command>([
    deposit,
    { ...common, kind: "withdrawal", amount: random.between(1, 30) },
    { ...common, kind: "hold", delayMs },
    { ...common, kind: "transfer", to, delayMs: 0 },
    { ...common, kind: "transfer", to, delayMs },
  ]);
}

/** Draws a command that emits nothing. It fails at first with the chance `failures`. */
export const drawSimpleCommand = (random: Random, id: string, failures: number): Command => ({
  kind: random.pick(["deposit", "deposit", "withdrawal"] as const),
  id,
  amount: random.between(1, 9),
  failsUntil: random.chance(failures) ? Date.now() + 1_000 : 0,
});

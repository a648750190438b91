import { randomInt } from "node:crypto";
import { isNightly } from "./nightly.ts";

/** Gives all property tests of a nightly run one new seed. `properties.ts` reads it in each process. */
export function setup(): void {
  if (!isNightly) return;
  process.env.PROPERTY_SEED ??= String(randomInt(2 ** 31));
  console.log(
    `To replay a property: NIGHTLY=1 PROPERTY_SEED=${process.env.PROPERTY_SEED} npx vitest run FILE`,
  );
}

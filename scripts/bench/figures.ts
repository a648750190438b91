import { readFileSync, writeFileSync } from "node:fs";
import type { Figures } from "../figures/parts.ts";

const file = new URL("./figures.json", import.meta.url);

/** The figures that the repository keeps. `npm run figures` renews them. */
export const keptFigures = (): Figures => JSON.parse(readFileSync(file, "utf8")) as Figures;

export function keepFigures(figures: Figures): void {
  const rounded = (_: string, value: unknown) =>
    typeof value === "number" ? Number(value.toFixed(3)) : value;
  writeFileSync(file, `${JSON.stringify(figures, rounded, 2)}\n`);
}

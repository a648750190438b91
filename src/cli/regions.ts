import { InvalidArgumentError } from "commander";
import type { Region } from "../client/cluster-status.ts";
import { elsewhere, misplacedText, places } from "../wording/settings.ts";
import { say } from "./output.ts";

const noteOn = (region: string): string =>
  region in elsewhere ? ` (no objects there: the node starts in ${elsewhere[region]})` : "";

export const regionHelp = `\nRegions:\n${Object.entries(places)
  .map(([region, place]) => `  ${region.padEnd(8)} ${place}${noteOn(region)}`)
  .join("\n")}`;

/** Reads regions, one an argument. */
export function regions(text: string, others: readonly Region[] = []): readonly Region[] {
  if (Object.hasOwn(places, text)) return [...others, text as Region];
  throw new InvalidArgumentError(`The regions are ${Object.keys(places).join(", ")}.`);
}

/** Warns if new nodes will not live in the regions that were asked for. */
export function warnOfRegions(wanted: readonly string[]): void {
  const text = misplacedText(wanted);
  if (text !== null) say(text);
}

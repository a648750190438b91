import { globSync, readFileSync, writeFileSync } from "node:fs";
import { renewed } from "./parts.ts";
import { statusTypeFiles } from "./status-types.ts";

/** `npm run reference`: renews what the pages of `docs/` and the client's types have from the code. */
for (const path of globSync("docs/**/*.md")) renew(path, renewed(readFileSync(path, "utf8")));
for (const [path, text] of statusTypeFiles()) renew(path, text);

function renew(path: string, text: string): void {
  if (text === readFileSync(path, "utf8")) return;
  writeFileSync(path, text);
  console.log(`Renewed ${path}.`);
}

/**
 * Runs one scenario in Node, Deno or Bun. The process then ends by itself, unless the client left something
 * behind.
 */
import { scenarios } from "../../../support/client/scenarios/scenarios.ts";

const [name = "", setting = ""] = process.argv.slice(2);
await scenarios[name]?.(JSON.parse(setting));
console.log("passed");

/** The Worker of the row `neighbors`. */
import { declareAccounts } from "./accounts.ts";
import app from "./collecting.ts";

export { TimberlineCache, TimberlineNode, TimberlineRunner } from "../../../src/index.ts";

declareAccounts();

// biome-ignore lint/style/noDefaultExport: the entry point of a Worker is its default export.
export default app;

/** The Worker of `npm run cost -- --check`. Variables say how many handlers it has, and whether they emit. */
import { env } from "cloudflare:workers";
import { handle, timberline } from "../../../src/index.ts";

export { TimberlineCache, TimberlineNode, TimberlineRunner } from "../../../src/index.ts";

const { HANDLERS, EMITS } = env as { readonly HANDLERS?: string; readonly EMITS?: string };

for (let at = 0; at < Number(HANDLERS); at += 1)
  handle(`handler-${at}`, { logs: "in/*" }, ({ seq }, { emit }) => {
    if (EMITS === "true") emit(`out-${at}`, { json: seq });
  });

// biome-ignore lint/style/noDefaultExport: the entry point of a Worker is its default export.
export default timberline();

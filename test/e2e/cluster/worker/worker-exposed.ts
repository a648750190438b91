import * as z from "zod";
import { handle } from "../../../../src/index.ts";

export { default, TimberlineNode, TimberlineRunner } from "../../../../src/index.ts";

handle("h", { logs: "*", state: { count: 0 }, expose: { call: z.number(), state: ["count"] } }, () => {});

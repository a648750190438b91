import * as z from "zod";
import { handle } from "../../../../src/index.ts";

export {
  default,
  TimberlineCache,
  TimberlineNode,
  TimberlineRunner,
  TimberlineService,
} from "../../../../src/index.ts";

handle(
  "auction",
  {
    logs: "lots/*",
    schema: z.int(),
    state: { high: 0, reserve: 50 },
    expose: { call: z.int(), state: ["high"] },
  },
  ({ json }, { state }) => {
    state.high = Math.max(state.high, json);
    return state.high === json;
  },
);

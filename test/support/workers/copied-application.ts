/** An application that runs unchanged on a38fe576 and on today's build. */

import * as z from "zod";
import { handle, NonRetryableError } from "../../../src/index.ts";

export { default, TimberlineNode, TimberlineRunner } from "../../../src/index.ts";

/** The default makes the stored record of a call differ from the one that was sent. */
const schema = z.object({
  add: z.int().default(1),
  fails: z.string().optional(),
  delay: z.literal("1h").optional(),
});

/** A record with `fails: "before"` only fails in the old cluster, whose name that is. */
for (const name of ["ledger", "paused"])
  handle(
    name,
    { logs: `${name}/*`, schema, state: { sum: 0 } },
    ({ json, seq }, { state, emit, env, log }) => {
      if (json.fails === Reflect.get(env, "TIMBERLINE_CLUSTER")) throw new NonRetryableError("asked to fail");
      state.sum += json.add;
      emit(`audit/${log}`, { json: { seq } }, json.delay ? { delay: json.delay } : undefined);
      return state.sum;
    },
  );

/** It has no effect on any log, so only the Worker's output shows what it has handled. */
handle("mail", { logs: "mails" }, ({ seq, id }) => console.log(`mail ${seq} ${id}`));

handle("stops", { logs: "stops", onFailure: "stop" }, () => {
  throw new NonRetryableError("always fails");
});

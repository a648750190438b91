import { expect, it, vi } from "vitest";
import * as z from "zod";
import { Timberline } from "../../../../src/client/timberline.ts";
import { createDeclaredHandler } from "../../../../src/handlers/runner/declared-handler.ts";
import { eachRecord, jobOf, runner } from "./invoking.ts";

const client = new Timberline({ url: "http://log", fetch: async () => Response.json({ seq: 0, result: 1 }) });

it("without Node.js compatibility, a function can't make a call before its first await", async () => {
  const builtins = vi.spyOn(process, "getBuiltinModule").mockReturnValue(undefined);
  const bill = createDeclaredHandler(client, "bill", "in/*");
  const handler = eachRecord(({ json }) => bill.call(String(json), { json: 1 }), { schema: z.string() });
  const running = runner().run(handler, jobOf(["in/b"]));
  // An ordinary request shares the isolate with the job.
  expect(await bill.call("in/a", { json: 1 })).toBe(1);
  expect((await running).skipped).toEqual([
    { seq: 10, error: expect.stringContaining("could wait for itself") },
  ]);
  expect(builtins).toHaveBeenCalledWith("node:async_hooks");
});

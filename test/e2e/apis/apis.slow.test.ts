import fc from "fast-check";
import { expect, it } from "vitest";
import { Model } from "../../support/apis/model.ts";
import { anyOperations, type Operation } from "../../support/apis/operations.ts";
import { send, show, shown, type Target } from "../../support/apis/requests.ts";
import { useCluster } from "../../support/cluster/local-cluster.ts";
import { searchSize } from "../../support/suite/nightly.ts";

const cluster = useCluster();

/** Sends one operation, and compares the answer with the model's. */
async function step(model: Model, target: Target, operation: Operation): Promise<void> {
  const tail = model.logs.get(operation.name)?.records.length ?? 0;
  const anchor = operation.kind === "fork" ? model.anchor(operation) : 0;
  const expected = model.apply(operation);
  const response = await send(target, operation, tail, anchor);
  const body = await response.text();
  expect({ operation, status: response.status, body }).toEqual({
    operation,
    status: expected.status,
    body: expect.any(String),
  });
  if (expected.start !== undefined) expect(JSON.parse(body)).toMatchObject({ start: expected.start });
}

let runs = 0;

it("after any requests to the two APIs, both show the same as a simple model of a log", async () => {
  await fc.assert(
    fc.asyncProperty(anyOperations, async (operations) => {
      const model = new Model();
      runs += 1;
      const target = { url: cluster.url, prefix: `run-${runs}-` };
      for (const operation of operations) await step(model, target, operation);
      for (const log of model.logs.values()) {
        if (log.deleted) continue;
        for (const api of ["native", "stream"] as const)
          expect({ api, log: log.name, shows: await show(target, api, log.name) }).toEqual({
            api,
            log: log.name,
            shows: shown(api, log),
          });
      }
    }),
    { numRuns: searchSize({ usual: 15, nightly: 60 }) },
  );
});

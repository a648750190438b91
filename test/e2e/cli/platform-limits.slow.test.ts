import { expect, test } from "vitest";
import { runDoctorChecks } from "../../../src/tools/cli/commands/status.ts";
import { connect } from "../../../src/tools/cli/connect.ts";
import { explainError } from "../../../src/tools/cli/failure.ts";
import { useCluster } from "../../support/cluster/local-cluster.ts";
import { waitUntil } from "../../support/wait.ts";

const polling = { interval: 50 };
const cluster = useCluster({ onLog: () => undefined });
const connected = () => connect({ url: cluster.url });

async function doctor(): Promise<string | undefined> {
  for await (const { what, text } of runDoctorChecks(connected(), "0")) if (what === "health") return text;
  return undefined;
}

test.each([
  ["duration", { activeS: 0 }, "account-limit"],
  ["rows read", { rowsRead: 0 }, "outcome-unknown"],
  ["rows written", { rowsWritten: 0 }, "outcome-unknown"],
])("the limit of %s is named by an append and by doctor, until it ends", async (what, budget, kind) => {
  const { timberline } = connected();
  const log = timberline.log(what.replace(" ", "-"));
  await log.append({ data: "before" });
  await waitUntil(async () => (await timberline.cluster().status()).asleep, polling);
  await cluster.platform.set({ budget });
  const named = `daily limit of ${what}. It resets at 00:00 UTC`;
  const error = await log.append({ data: "once" }, { id: "once" }).catch((error: unknown) => error);
  expect(error).toMatchObject({ problem: { kind } });
  expect(explainError(error)).toContain(named);
  expect(await doctor()).toContain(named);
  await cluster.platform.set({});
  expect(await log.append({ data: "once" }, { id: "once" })).toMatchObject({ start: 1, end: 2 });
  await expect.poll(doctor, polling).toContain("All is well");
});

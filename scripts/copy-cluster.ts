/**
 * Copies a running cluster of the commit a38fe576 into a new one. That version's own code reads a backup and
 * makes the steps of a restore. We convert those steps, and send them as `timberline restore` does.
 */

import { Connection } from "../src/client/connection.ts";
import { Timberline } from "../src/client/timberline.ts";
import { assertPaused, assertRestored, findRestore } from "../src/tools/cli/backup/earlier-runs.ts";
import { sendControls, sendSteps } from "../src/tools/cli/backup/send-steps.ts";
import { CliError } from "../src/tools/cli/failure.ts";
import { runResumable, say, withProgress } from "../src/tools/cli/output.ts";
import { useProxy } from "../src/tools/cli/proxy.ts";
import { formatCount, formatList } from "../src/wording/text.ts";
import { Conversion, controlsOf } from "./copy-cluster/conversion.ts";
import { changesSince, type Inventory, takeQuietInventory } from "./copy-cluster/inventory.ts";
import { type Address, OldCluster } from "./copy-cluster/old-cluster.ts";
import { parseCommandLine, runProgram, UsageError } from "./options.ts";

const usage = `Usage: npx node scripts/copy-cluster.ts --from URL --to URL

Copies a running cluster of the commit a38fe576 (schema 1) into a new, empty cluster of this version. It needs
a clone with the full Git history, and temporary disk space for a backup. It never changes the old cluster.

  --from URL   the old cluster. Its admin token goes into TIMBERLINE_FROM_TOKEN
  --to URL     the new cluster. Its admin token goes into TIMBERLINE_TO_TOKEN

First stop all writers and consumers. Let the handlers catch up, or pause them.
If the copy is interrupted, run the same command again to resume.

Pending timers and undelivered outputs stay behind. The script copies all the rest, lists whatever it could
not copy, and then exits with 1. If a writer repeats a batch that was trimmed before the copy, the new cluster
refuses it with batch-mismatch.`;

const NEW_CLUSTER = "For an empty one, give the new Worker's TIMBERLINE_CLUSTER another name, and deploy.";

await runProgram(usage, async () => {
  const { values } = parseCommandLine({ options: { from: { type: "string" }, to: { type: "string" } } });
  const [from, to] = [addressOf("from", values.from), addressOf("to", values.to)];
  if (from.url === to.url) throw new UsageError("--from and --to must be two different clusters");
  await useProxy();
  await runResumable(() => copy(from, to));
});

/** Throws `UsageError`. The address may have a path, as when the API is a part of another Worker. */
function addressOf(option: "from" | "to", url = ""): Address {
  if (!/^https?:$/.test(URL.parse(url)?.protocol ?? ""))
    throw new UsageError(`--${option} takes an http or https address, not "${url}"`);
  return { url, token: process.env[`TIMBERLINE_${option.toUpperCase()}_TOKEN`] || undefined };
}

async function copy(from: Address, to: Address): Promise<void> {
  const target = new Timberline(to);
  const connection = new Connection(to);
  await target.logsPage({ limit: 1 }).catch((cause: unknown) => {
    throw new Error("Can't read the new cluster", { cause });
  });
  const source = new OldCluster(from);
  const inventory = await takeQuietInventory(source);
  const { backup } = inventory;
  const restore = await findCopy(target, inventory);
  const controls = controlsOf(backup);
  const conversion = new Conversion(backup, restore);
  const logs = backup.logs.filter(({ deleted }) => !deleted);
  const records = logs.reduce((sum, { tail, state }) => sum + Math.max(0, tail - state.earliest), 0);

  await sendControls(connection, controls, "begin");
  if (restore.tails.size === 0) await assertPaused(target, controls);
  if (!restore.isFinished)
    for (const [prefix, limits] of backup.limits) await target.cluster().limit(prefix, limits);
  await withProgress("Copying", (progress) => sendSteps(connection, conversion.steps(), progress, records));
  const lasting = logs.filter(({ state }) => state.ttlS === null && state.expiresAt === null);
  const names = lasting.map(({ name }) => name);
  await assertRestored(target, names, restore);

  // The handlers only resume after this check. In a stale copy, they would repeat the old cluster's work.
  const changes = await changesSince(inventory, source);
  if (changes !== null)
    throw new Error(
      `Don't use the new cluster, because the old one changed during the copy: ${changes}. Stop what ` +
        `writes to it, and copy it into an empty cluster. ${NEW_CLUSTER}`,
    );
  await sendControls(connection, controls, "end");

  const paused = [...controls].filter(([, { isPaused }]) => isPaused).map(([name]) => name);
  if (paused.length > 0) say(`Resume the paused ${formatList("handler", paused)} in the new cluster only.`);
  const copied = `${formatCount(logs.length, "log")} with ${formatCount(records, "record")}`;
  if (conversion.losses.length > 0)
    throw new Error([`The new cluster has ${copied}, but it lacks:`, ...conversion.losses].join("\n- "));
  console.log(`The cluster is fully copied: ${copied}.`);
}

/** An earlier run only counts if it saw the same data. Otherwise the logs that it finished would be stale. */
async function findCopy(target: Timberline, { backup, digest }: Inventory) {
  const names = new Set(backup.logs.map(({ name }) => name));
  try {
    return await findRestore(target, `copy ${digest}`, names, null);
  } catch (error) {
    if (!(error instanceof CliError)) throw error;
    throw new Error(
      "Nothing was done: the new cluster has other logs, or the old cluster has changed since an earlier " +
        `run. Copy it into an empty cluster. ${NEW_CLUSTER}`,
    );
  }
}

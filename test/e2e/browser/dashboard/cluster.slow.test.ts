import { fileURLToPath } from "node:url";
import { beforeEach, expect, test } from "vitest";
import { type Cluster, Timberline } from "../../../../src/client/index.ts";
import { useCluster } from "../../../support/cluster/local-cluster.ts";
import { waitUntil } from "../../../support/wait.ts";
import type { OpenPage } from "../chromium.ts";
import { useChromium } from "../chromium.ts";
import { expectInSight, expectSound, openView } from "./seen-page.ts";

const entryPoint = fileURLToPath(new URL("../worker/worker.ts", import.meta.url));
const local = useCluster({ entryPoint });
const browser = useChromium();
let client: Timberline;
let cluster: Cluster;
let opened: OpenPage;

beforeEach(async () => {
  client = new Timberline({ url: local.url });
  cluster = client.cluster();
  opened = await openView(browser, local.url, "cluster");
  await opened.page.getByRole("table").waitFor();
  return () => opened.page.close();
});

const row = (node: number) =>
  opened.page
    .getByRole("row")
    .filter({ has: opened.page.getByRole("rowheader", { name: String(node), exact: true }) });

/** Chooses a change of a node, or else of the cluster, and confirms what its dialog says. */
async function act(button: string, node: number | null, region?: string): Promise<void> {
  if (node !== null) await row(node).getByRole("button", { name: "Change" }).click();
  await opened.page.getByRole("button", { name: button }).click();
  const dialog = opened.page.getByRole("dialog");
  await expectSound(opened);
  if (region !== undefined) await dialog.getByLabel("Region of the new node").selectOption(region);
  await dialog.getByRole("button", { name: button }).click();
  await dialog.waitFor({ state: "detached" });
}

test("each node shows how far it is from the leader, and how much of its storage it uses", async () => {
  const { leader, members } = await cluster.status();
  const ways = opened.page.getByRole("img", { name: "Map of the nodes" }).getByText(/ ms$/);
  await expect.poll(() => ways.count()).toBe(2);
  for (const { id } of members) {
    expect(
      await row(id)
        .getByText(/KiB \(0 %\)$/)
        .count(),
    ).toBe(1);
    expect(
      await row(id)
        .getByText(/^(< 1|\d+) ms$/)
        .count(),
    ).toBe(id === leader ? 0 : 1);
  }
});

/** Resolves when there is another leader. */
async function crashLeader(): Promise<void> {
  await fetch(`${local.url}/v1/local/nodes/leader/abort`, { method: "POST" });
}

test("an election is seen as it happens", async () => {
  await client.log("a").create();
  await crashLeader();
  await opened.page.getByText(/^\S+ Node \d leads now, in term \d+\.$/).waitFor();
  await opened.page.getByText("All is well").waitFor();
  await expectSound(opened);
});

test("leaders that crash one after the other are no good health", async () => {
  const { page } = opened;
  const warning = page.getByText(/The cluster had \d elections in the last minute/);
  await waitUntil(
    async () => {
      await crashLeader();
      return warning.isVisible();
    },
    { interval: 1_000 },
  );
  await expectInSight(page);
  // The nodes would go on warning the next tests.
  await local.stop();
  await local.start();
});

test("another node is made the leader", async () => {
  // An election may be in progress, and any node may win it. An append waits for its end.
  await client.log("a").append({ data: "one" });
  const { leader } = await cluster.status();
  const next = leader === 1 ? 2 : 1;
  await act("Make leader", next);
  await row(next).getByText("leader", { exact: true }).waitFor();
  await opened.page.getByText("because someone asked for it").waitFor();
  expect((await cluster.status()).leader).toBe(next);
});

test("nodes are added, replaced and removed, and that is seen", async () => {
  const voters = async () => (await cluster.status()).configuration?.voters;
  // Two nodes in one region fail together.
  await opened.page.getByRole("button", { name: "Add a node" }).click();
  const proposed = await opened.page.getByLabel("Region of the new node").inputValue();
  expect((await cluster.status()).members.map(({ region }) => region)).not.toContain(proposed);
  await opened.page.getByRole("button", { name: "Cancel" }).click();
  await act("Add a node", null, "oc");
  await opened.page.getByText("Node 4 (oc) was added").waitFor();
  await expect.poll(voters).toHaveLength(4);
  await act("Remove", 4);
  await row(4).waitFor({ state: "detached" });
  await expect.poll(async () => (await cluster.status()).configuration?.state).toBe("stable");
  await act("Replace", 3, "sam");
  await row(5).getByText("sam").waitFor();
  await expect.poll(voters).toEqual([1, 2, 5]);
});

test("a node that has lost its storage is replaced while somebody only watches, and that is seen", async () => {
  const { leader, members } = await cluster.status();
  const { id } = members.find((member) => member.id !== leader) ?? {};
  await fetch(`${local.url}/v1/local/nodes/${id}/abort?erase=true`, { method: "POST" });
  await opened.page
    .getByText(new RegExp(`Node ${id} lost its storage, and node \\d+ took its place`))
    .waitFor();
  await expectSound(opened);
});

test("without the API nothing says that it is live or well; once it is back, all goes on", async () => {
  const { page } = opened;
  const log = client.log("silence");
  await log.create();
  await log.append({ data: "before" });
  const other = await openView(browser, local.url, "logs/silence");
  await other.page.getByText("live", { exact: true }).waitFor();
  await page.getByText("All is well").waitFor();
  await local.stop();
  for (const { page, errors } of [opened, other]) {
    await page.getByRole("alert").getByText("The API has not answered since").waitFor();
    await expectInSight(page);
    await expectSound({ page, errors: errors.filter((text) => !/ERR_CONNECTION|WebSocket/.test(text)) });
  }
  expect(await page.getByText("All is well").count()).toBe(0);
  await other.page.getByText("not connected", { exact: true }).waitFor();
  await local.start();
  await page.getByText("All is well").waitFor();
  await log.append({ data: "after" });
  await other.page.getByText("after", { exact: true }).waitFor();
  await other.page.getByText("live", { exact: true }).waitFor();
  await other.page.close();
});

test("if the account has reached a limit, the dashboard says which, and when it ends", async () => {
  await local.platform.set({ budget: { requests: 0 } });
  const notice = opened.page.getByText("daily limit of requests. It resets at 00:00 UTC");
  await notice.waitFor();
  await expectInSight(opened.page);
  await local.platform.set({});
  await notice.waitFor({ state: "hidden" });
});

test("if most nodes are lost, the dashboard says why, what to do, and shows what the last one has", async () => {
  const { page } = opened;
  // The console reports each answer that says that there is no leader.
  const seen = { page, errors: [] };
  const log = client.log("lonely");
  await log.create();
  await log.append({ data: "still here" });
  // Followers learn a little later that it is committed.
  await waitUntil(async () => (await cluster.status()).asleep, { interval: 200 });
  const { configuration } = await cluster.status();
  const [left, ...others] = configuration?.voters ?? [];
  for (const node of others) await fetch(`${local.url}/lose/${node}`, { method: "POST" });
  await page.reload();
  const reason = page.getByText("Only 1 of 3 nodes answers");
  await reason.waitFor();
  await expectInSight(page);
  await expectSound(seen);
  // Lists of logs and rates would look as if all were well.
  for (const view of ["Rates", "Logs"]) {
    await page.getByRole("link", { name: view, exact: true }).click();
    await page.getByRole("heading", { name: view, exact: true }).waitFor();
    await reason.waitFor();
    await page.getByRole("banner").getByText("Down").waitFor();
  }
  await page.getByRole("link", { name: "lonely" }).click();
  await page.getByText("still here", { exact: true }).waitFor();
  await page.getByText("no leader: these may not be the newest").waitFor();
  expect(await page.getByText("live", { exact: true }).count()).toBe(0);
  await page.getByLabel("Value").fill("1");
  await page.getByRole("button", { name: "Append", exact: true }).click();
  await page.getByText("Not confirmed yet: the cluster has no leader").waitFor();
  await expectInSight(page);
  await expectSound(seen);
  // After its restart it does not know what is committed. 0 would look as if all records were lost.
  await fetch(`${local.url}/v1/local/nodes/${left}/abort`, { method: "POST" });
  await page.getByRole("link", { name: "Cluster", exact: true }).click();
  await page.getByRole("definition").getByText("not known").waitFor();
});

import { fileURLToPath } from "node:url";
import { beforeAll, expect, test } from "vitest";
import { type ClusterStatus, Timberline } from "../../../../src/client/index.ts";
import { useCluster } from "../../../support/cluster/local-cluster.ts";
import { waitFor } from "../../../support/wait.ts";
import { type OpenPage, useChromium } from "../chromium.ts";
import { expectSound } from "./seen-page.ts";

const token = "an-administrator";
const entryPoint = fileURLToPath(new URL("../worker/worker.ts", import.meta.url));
const cluster = useCluster({
  entryPoint,
  vars: { TIMBERLINE_ADMIN_TOKEN: token, TIMBERLINE_SLEEP_AFTER_MS: "500" },
});
const browser = useChromium();
let client: Timberline;
let opened: OpenPage;

beforeAll(async () => {
  client = new Timberline({ url: cluster.url, token });
  await client.log("a").create();
  opened = await browser.open(`${cluster.url}/#/rates`);
  const { page } = opened;
  await page.getByLabel("Token", { exact: true }).fill(token);
  await page.getByRole("button", { name: "Continue" }).click();
  await page.getByRole("heading", { name: "Rates" }).waitFor();
});

/** The caption of a chart, such as "node 1 0". */
const caption = (name: string) =>
  opened.page.getByRole("figure").filter({ hasText: name }).getByRole("listitem");

const status = (): Promise<ClusterStatus> => client.cluster().status();

test("the rates follow what the cluster does, and are still there when one comes back", async () => {
  const { page } = opened;
  const { leader } = await status();
  const appends = caption("Appends per second").filter({ hasText: `node ${leader}` });
  await appends.getByText(/^0$/).waitFor();
  let isSeen = false;
  const seen = appends
    .getByText(/^[1-9]/)
    .waitFor()
    .finally(() => {
      isSeen = true;
    });
  while (!isSeen) await client.log("a").append({ data: "x" });
  await seen;
  const highest = page.getByRole("figure").filter({ hasText: "Commit latency" });
  await highest.getByText(/^highest [1-9]/).waitFor();

  // All charts show their values at the time that the pointer is on.
  await page.locator(".u-over").first().hover();
  await expect.poll(() => page.getByText(/^at \d\d:\d\d:\d\d$/).count()).toBe(10);
  await expectSound(opened);

  await page.getByRole("link", { name: "Cluster" }).click();
  await page.getByRole("table").waitFor();
  await page.getByRole("link", { name: "Rates" }).click();
  await highest.getByText(/^highest [1-9]/).waitFor();
});

test.for([
  ["rates", "/metrics"],
  ["logs/a", "/consumers"],
] as const)("a cluster sleeps while a browser shows %s", async ([view, asked]) => {
  const look = () =>
    opened.page.waitForResponse((response) => new URL(response.url()).pathname.endsWith(asked));
  await Promise.all([look(), opened.page.goto(`${cluster.url}/#/${view}`)]);
  // What the dashboard asks at its beginning may wake the cluster, and an alarm that was set before still
  // fires.
  const work = ({ members }: ClusterStatus) =>
    members.map(({ counters }) => [counters?.calls, counters?.rows]);
  const expectSleep = async () => {
    const before = await status();
    expect(before.asleep).toBe(true);
    await look();
    const after = await status();
    expect(after.asleep).toBe(true);
    expect(work(after)).toEqual(work(before));
  };
  await waitFor(expectSleep, { interval: 100 });
});

test("a node that does not answer has no values", async () => {
  await opened.page.goto(`${cluster.url}/#/rates`);
  const { leader } = await status();
  const other = leader === 3 ? 2 : 3;
  await fetch(`${cluster.url}/lose/${other}`, { method: "POST" });
  const sizes = [leader, other].map((node) => caption("Storage (MB)").filter({ hasText: `node ${node}` }));
  // After a time in which nobody looked, no node has values for a moment.
  await expect
    .poll(async () => (await Promise.all(sizes.map((size) => size.textContent()))).join())
    .toMatch(/^ node \d \d\S*, node \d –$/);
});

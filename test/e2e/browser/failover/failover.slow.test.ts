/**
 * Other people's clients, in mid-flight during each fault. `docs/reference/protocols.md` has the table.
 */

import { setTimeout } from "node:timers/promises";
import { expect, onTestFinished, test } from "vitest";
import { Timberline } from "../../../../src/client/timberline.ts";
import { crashLeader, moveLeadership } from "../../../../src/tools/local/requests.ts";
import { useCluster } from "../../../support/cluster/local-cluster.ts";
import { useChromium } from "../chromium.ts";
import { useSite } from "../site.ts";
import { type Client, senders } from "./senders.ts";
import { waitingReaders } from "./waiting-readers.ts";

const regions = ["wnam", "enam", "weur"] as const;
const site = await useSite();
const cluster = useCluster({
  entryPoint: new URL("../worker/words.ts", import.meta.url).pathname,
  vars: { TIMBERLINE_DISTANT: "on", TIMBERLINE_REGIONS: regions.join(), TIMBERLINE_CORS_ORIGINS: site },
});
const browser = useChromium();
const logNamed = (name: string) => new Timberline({ url: cluster.url, retryForMs: 120_000 }).log(name);

/** About as long as a commit takes, so each sender nearly always has a request in flight. */
const WORD_MS = 100;

let nextWord: Promise<void> | null = null;

/**
 * Waits for the next word, and for an answer from the Worker that needs no node. Several senders never wait
 * for their own answers. On a busy machine they would overload the cluster, which then rightly refuses them.
 */
function pace(): Promise<void> {
  const probe = () => fetch(`${cluster.url}/healthz`).then((response) => response.text());
  nextWord ??= Promise.all([setTimeout(WORD_MS), probe()]).then(() => {
    nextWord = null;
  });
  return nextWord;
}

/** The readers that got an empty stream instead of an error, by their URLs. */
const putOff = new Set<string>();

/** A bare `EventSource` in Chromium. Our own client writes. */
const eventSource = (event: string, pathOf: (log: string) => string, isMissing = false): Client => ({
  async run({ url, log, words }) {
    const written = logNamed(`read/${log}`);
    if (!isMissing) await written.create({ contentType: "application/json" });
    const { page } = await browser.open(site);
    onTestFinished(() => page.close());
    page.on("response", (response) => response.headers()["content-length"] && putOff.add(response.url()));
    const received = await page.evaluateHandle(
      async ({ event, path }) => {
        const texts: string[] = [];
        const source = new EventSource(path);
        source.addEventListener(event, ({ data }) => texts.push(data));
        await new Promise((opened) => source.addEventListener("open", opened));
        return texts;
      },
      { event, path: url + pathOf(encodeURIComponent(written.name)) },
    );
    const unsent: { json: string }[] = [];
    for await (const json of words)
      if (isMissing) unsent.push({ json });
      else await written.append({ json });
    if (isMissing) await written.append(unsent);
    return async () => (await received.jsonValue()).slice(event === "state" ? -1 : 0).join();
  },
});

const readers = {
  records: eventSource("record", (log) => `/v1/logs/${log}/records?from=earliest`),
  "a missing log": eventSource("record", (log) => `/v1/logs/${log}/records?from=0&allow_missing=true`, true),
  "a state": eventSource("state", (log) => `/v1/handlers/text/logs/${log}/state`),
  "a stream": eventSource("data", (log) => `/v1/stream/${log}?offset=-1&live=sse`),
};

async function textOf(log: string): Promise<string> {
  const headers = { Accept: "application/x-ndjson" };
  return (await fetch(`${cluster.url}/v1/logs/${log}/records?limit=1000000`, { headers })).text();
}

const wordsIn = (text: string): string[] => text.match(/<\d+>/g) ?? [];

let logs = 0;

/** Starts a client. It gets three more words once `isOver`. */
function start(name: string, { run, mayReorder }: Client, isOver: () => boolean) {
  const log = `log-${logs++}`;
  const sent: string[] = [];
  const underWay = Promise.withResolvers<void>();
  async function* words() {
    for (let left = 3; left > 0; left -= Number(isOver())) {
      const word = `<${sent.length}>`;
      if (sent.push(word) === 4) underWay.resolve();
      const due = pace();
      yield word;
      await due;
    }
  }
  const running = run({ url: cluster.url, log, words: words() });
  const tidy = (all: string[]) => (mayReorder ? all.toSorted() : all);
  const check = async (): Promise<void> => {
    const arrived = (await running) ?? (() => textOf(log));
    const polling = { message: name, interval: 250 };
    await expect.poll(async () => tidy(wordsIn(await arrived())), polling).toEqual(tidy(sent));
  };
  return { underWay: Promise.race([underWay.promise, running]), check };
}

async function expectAllOnce(clients: Record<string, Client>, fault: () => Promise<void>): Promise<void> {
  await moveLeadership(cluster.url, 1);
  let isOver = false;
  const started = Object.entries(clients).map(([name, client]) => start(name, client, () => isOver));
  try {
    await Promise.all(started.map(({ underWay }) => underWay));
    await fault();
  } finally {
    isOver = true;
  }
  await Promise.all(started.map(({ check }) => check()));
}

/** One POST of 20,000 lines without a key. The fault begins once its first batch is stored. */
async function uploadThrough(fault: () => Promise<unknown>): Promise<void> {
  const log = `log-${logs++}`;
  const lines = Array.from({ length: 20_000 }, (_, at) => `<${at}>`);
  // The reader goes first, so that it sees the first batch even if this process stalls.
  const firstPage = logNamed(log).page({ allowMissing: true, limit: 1, waitMs: 30_000 });
  await logNamed(log).page({ allowMissing: true });
  const upload = fetch(`${cluster.url}/v1/logs/${log}/ingest`, { method: "POST", body: lines.join("\n") });
  expect((await firstPage).tail).toBeLessThan(lines.length);
  await fault();
  expect(await (await upload).json()).toEqual({ stored: lines.length, duplicates: 0 });
  expect(wordsIn(await textOf(log))).toEqual(lines);
}

const faults: Record<string, () => Promise<unknown>> = {
  "the leader crashes": () => crashLeader(cluster.url),
  "all nodes restart": () => Promise.all(regions.map((region) => cluster.distance.restart(region))),
  "the leader's region hangs": () => {
    onTestFinished(() => cluster.distance.heal("wnam"));
    return cluster.distance.fault("wnam", "hang");
  },
};

test.each(Object.entries(faults))("each client stores or reads everything once when %s", (_, fault) =>
  expectAllOnce({ ...senders, ...readers, ...waitingReaders }, () => uploadThrough(fault)),
);

test("each EventSource outlasts the loss of a majority", () =>
  expectAllOnce(readers, async () => {
    putOff.clear();
    for (const region of regions.slice(0, 2)) await cluster.distance.fault(region, "fail");
    await cluster.distance.restart("weur");
    await expect.poll(() => [...putOff], { timeout: 80_000 }).toHaveLength(4);
    for (const region of regions) await cluster.distance.heal(region);
  }));

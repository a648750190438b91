/**
 * Generated sequences of deployments (decision 63). Each balance is right, or its log waits and the status
 * says why. Once fitting code is deployed, every log catches up.
 *
 * `FROM=1 SEEDS=2000 npx vitest run test/unit/handlers/deployments` runs other seeds.
 */
import { beforeEach, expect, test, vi } from "vitest";
import { require } from "../../../simulation/checks/finding.ts";
import { range } from "../../../support/range.ts";
import { searchSize } from "../../../support/suite/nightly.ts";
import * as customers from "./customers.ts";
import * as operators from "./operators.ts";
import { VERSION_MAX } from "./releases.ts";
import { Shop } from "./shop.ts";

const USUAL_SEEDS = 60;
const from = Number(process.env.FROM ?? 1);
const seeds = Number(process.env.SEEDS ?? searchSize({ usual: USUAL_SEEDS, nightly: 2_000 }));

const STEPS = 32;

type Act = (shop: Shop) => Promise<unknown>;

const load: readonly Act[] = [customers.append, customers.call, customers.call, customers.audit];

/** Each seed has only some of these groups, by their chances, so that they meet often (swarm testing). */
const groups: readonly (readonly [chance: number, ...acts: Act[]])[] = [
  [0.6, operators.migrate, operators.migrate, operators.rollBack],
  [0.5, operators.changeLayout, operators.changeLayout],
  [0.3, operators.deployUnchanged, operators.rollBack],
  [0.3, operators.toggleMailer],
  [0.1, operators.addField],
  [0.6, (shop) => shop.app.pass(70_000)],
  [0.5, (shop) => customers.call(shop, true)],
  [0.4, operators.limitRetention],
  [0.3, operators.trim],
  [0.2, operators.fork],
  [0.2, operators.startAgain],
  [0.3, operators.exportAndImport],
  [0.1, operators.restoreBackup],
  [0.2, operators.deleteUncovered],
  [0.2, operators.startAfresh],
  [0.1, customers.watchShortLivedLog],
];

async function run(shop: Shop): Promise<void> {
  const { random, books } = shop;
  await shop.deploy(shop.upload({}));
  for (const log of ["shop/rooms/a", "shop/seats/b", "shop/seats/c"])
    await customers.append(shop, books.open(log));

  const changes = groups.flatMap(([chance, ...acts]) => (random.chance(chance) ? acts : []));
  for (let step = 0; step < STEPS && books.finding === null; step += 1)
    await random.pick(changes.length > 0 && random.chance(0.35) ? changes : load)(shop);

  if (books.finding === null) await recover(shop);
  if (books.finding !== null) throw books.finding;
}

/** Deploys forward, and follows the advice of the status. */
async function recover(shop: Shop): Promise<void> {
  shop.note("recovery");
  await shop.deploy(shop.upload({ layout: "whole", version: VERSION_MAX, lacksSteps: false }));
  if (shop.books.hasDeletedData) await operators.deleteUncovered(shop);
  for (const book of shop.books.all.values()) await operators.startImported(shop, book);
  // This covers the timers, and the backoff of a log that has waited from the start.
  do await shop.app.pass(200_000);
  while (await operators.repairStopped(shop));

  for (const book of shop.books.all.values()) {
    const position = await customers.checkBalance(shop, book);
    const { tail } = shop.read(book);
    require(position === tail, "every log catches up", () => `${book.log} is at ${position} of ${tail}`);
  }
}

beforeEach(() => {
  const logged = vi.spyOn(console, "error").mockReturnValue();
  return () => logged.mockRestore();
});

const counts = new Map<string, number>();

test.each(range(from, from + seeds))(
  "each balance is right, or the status says why: seed %i",
  async (seed) => {
    const shop = new Shop(seed);
    await run(shop).catch((cause) => {
      const history = shop.events.map(({ kind, detail }) => `${kind} ${detail}`).join("\n");
      throw new Error(`${shop.books.finding ?? cause}\nReplay: FROM=${seed} SEEDS=1\n${history}`, { cause });
    });
    for (const { kind } of shop.events) counts.set(kind, (counts.get(kind) ?? 0) + 1);
  },
  60_000,
);

test.runIf(seeds >= USUAL_SEEDS)("the load was accepted and ran, and the seeds reached each case", () => {
  for (const kind of ["append", "call that runs: returned", "right balance"])
    expect(counts.get(kind), kind).toBeGreaterThan(4 * seeds);
  const cases = [
    ...["whole", "unfinished", "gradual"].map((way) => `deployment: ${way}`),
    "call that runs: call-failed",
    "call that is refused: handler-blocked",
    "call that may wait: call-pending",
    ...["blocked", "failing", "stopped"].map((status) => `verdict: handler-${status}`),
    ...["skip a gap", "skip an old call", "apply an old call"].map((repair) => `repair: ${repair}`),
    ...["new field", "new incarnation", "renewed log", "retention", "fork", "import", "restore"],
    ...["start of an import: done", "trim: done", "rm", "rm --uncovered"],
  ];
  expect(cases.filter((kind) => !counts.has(kind))).toEqual([]);
});

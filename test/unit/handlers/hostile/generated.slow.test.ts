/**
 * One hostile user, on every route and kind of socket message, beside 100 others (decision 75). `NIGHTLY=1`
 * also plays each attack alone, and more mixes. `--reporter=verbose` shows the figures.
 */
import { expect, test } from "vitest";
import { Random } from "../../../simulation/world/random.ts";
import { range } from "../../../support/range.ts";
import { searchSize } from "../../../support/suite/nightly.ts";
import { type Attack, attacks, isCall } from "./attacks.ts";
import { NEIGHBOURS, visitAll, WAIT_MS_MAX } from "./neighbours.ts";
import { HOSTILE, openSite, User } from "./site.ts";

const timeout = 300_000;

/** The round trip between the hostile user and the Worker. */
const ROUND_TRIP_MS = 100;

/** The promise is 5 MB in ten minutes. A short run may store its part of that, and the first burst. */
const storedBytesMax = (ms: number): number => 200_000 + (4_800_000 * ms) / 600_000;

interface Plan {
  readonly name: string;
  readonly mix: readonly Attack[];
  /** The other users share the first of these isolates. */
  readonly isolates: number;
  readonly connections: number;
}

function drawPlan(seed: number): Plan {
  const random = new Random(seed);
  const mix = attacks.filter(() => random.chance(0.1)).concat(random.pick(attacks));
  return {
    name: `mix ${seed}`,
    mix,
    isolates: random.pick([1, 2, 8]),
    connections: random.pick([300, 3_000]),
  };
}

const plans: readonly Plan[] = [
  {
    name: "every attack at once",
    mix: attacks,
    isolates: 1,
    connections: searchSize({ usual: 500, nightly: 2_000 }),
  },
  ...range(0, searchSize({ usual: 0, nightly: 10 })).map(drawPlan),
  ...searchSize({ usual: [], nightly: attacks }).map((attack) => ({
    name: `only ${attack.name}`,
    mix: [attack],
    isolates: 2,
    connections: 1_500,
  })),
];

test("the attacks include the routes of both APIs", () => {
  const known = [
    "callHandler",
    "getHandlerState",
    "openSession",
    "readRecords",
    "readStream",
    "purgeCluster",
  ];
  expect(attacks.map(({ name }) => name)).toEqual(expect.arrayContaining(known));
});

test.for(plans)("$name hurts nobody else", { timeout }, async ({ mix, ...plan }, { annotate }) => {
  const site = await openSite();
  const shared = site.newIsolate();
  const browsers = [shared, ...range(1, plan.isolates).map(site.newIsolate)].map(
    (at) => new User(at, HOSTILE),
  );
  const [bytesBefore, since] = [site.storedBytes(), site.now()];
  let [strikes, calls, isOver] = [0, NEIGHBOURS, false];
  const flood = async (connection: number): Promise<void> => {
    while (!isOver) {
      const attack = mix[strikes % mix.length] as Attack;
      if (isCall(attack)) calls += 1;
      await attack.strike(browsers[connection % browsers.length] as User, Math.floor(strikes++ / mix.length));
      await site.sleep(ROUND_TRIP_MS);
    }
  };

  const floods = Promise.all(range(0, plan.connections).map(flood));
  const waitMs = await visitAll(site, shared).finally(() => {
    isOver = true;
    return floods;
  });

  const [bytes, ms] = [site.storedBytes() - bytesBefore, site.now() - since];
  await annotate(
    `${strikes} strikes, ${bytes} bytes in ${ms} ms, ${site.schema.runs} runs for ${calls} calls`,
  );
  await annotate(`the longest wait: ${waitMs} ms`);
  expect(waitMs).toBeLessThan(WAIT_MS_MAX);
  expect(bytes).toBeLessThanOrEqual(storedBytesMax(ms));
  expect(site.schema.runs).toBeLessThanOrEqual(2 * calls);
  expect((await site.refusedUsers()).filter((user) => user !== HOSTILE)).toEqual([]);
});

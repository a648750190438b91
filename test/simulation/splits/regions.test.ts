import { describe, expect, test } from "vitest";
import { appendCommand, createCommand } from "../../../src/log/state.ts";
import type { ProducerTuple } from "../../../src/log/types.ts";
import { ProblemError } from "../../../src/protocol/http/problem.ts";
import { encodeBatch } from "../clients/payload.ts";
import type { Isolate } from "./isolate.ts";
import { inRegions, type Regions, regions } from "./regions.ts";

const kinds = ["plain append", "producer's append", "read", "list"] as const;
type Kind = (typeof kinds)[number];

/** Sends one kind of request. The oracle checks each answer, and that no record is stored twice. */
class Client {
  isolate: Isolate;
  readonly problems: string[] = [];
  readonly #network: Regions;
  readonly #kind: Kind;
  #served = 0;
  #attempts = 0;

  constructor(network: Regions, kind: Kind) {
    this.#network = network;
    this.#kind = kind;
    this.isolate = network.isolate();
  }

  /** A client whose isolate knows the leader, of a cluster that is awake. */
  static async warm(network: Regions, kind: Kind): Promise<Client> {
    const client = new Client(network, kind);
    await client.isolate.command(createCommand("log"));
    await client.longestOf(3);
    return client;
  }

  /**
   * The longest time until one of `count` requests is served, in milliseconds. After a problem the client
   * tries again at once.
   */
  async longestOf(count: number): Promise<number> {
    const { scheduler } = this.#network.world;
    let longestMs = 0;
    for (const end = this.#served + count; this.#served < end; this.#served += 1) {
      const since = scheduler.now;
      for (let answer = await this.#send(); answer instanceof ProblemError; answer = await this.#send())
        expect(this.problems.push(answer.kind)).toBeLessThan(20);
      longestMs = Math.max(longestMs, scheduler.now - since);
    }
    return longestMs;
  }

  #send(): Promise<unknown> {
    if (this.#kind === "list") return this.isolate.list();
    if (this.#kind === "read") return this.isolate.query({ kind: "describe", name: "log" });
    if (this.#kind === "plain append") return this.#append(this.#attempts++, null);
    return this.#append(this.#served, { id: "p", epoch: 0, seq: this.#served });
  }

  async #append(record: number, producer: ProducerTuple | null): Promise<unknown> {
    const batch = { count: 1, records: encodeBatch([record], this.#network.world.random, 8) };
    const outcome = await this.isolate.command(appendCommand("log", batch, { producer }));
    expect(outcome.kind).not.toBe("refused");
    return outcome;
  }
}

const atLimit = (shortestMs: number): number => 1.15 * shortestMs + 15;
const termsOf = ({ machines }: Regions) => new Set(machines.map(({ status }) => status?.currentTerm));
const inWnam = ({ machines }: Regions) => machines.filter(({ id }) => id === 1);

const leaderFaults: readonly [string, number, (network: Regions) => unknown][] = [
  ["the leader restarts", 700, (network) => inWnam(network).map((one) => one.crash(0))],
  ["all nodes restart", 700, ({ machines }) => machines.map((one) => one.crash(0))],
  ["calls to the leader fail at once", 1_000, (network) => Object.assign(network, { failing: "wnam" })],
  ...(["both", "in", "out"] as const).map((way): (typeof leaderFaults)[number] => [
    `the leader's region hangs (${way})`,
    2_000,
    (network) => Object.assign(network, { hang: { region: "wnam", way } }),
  ]),
];

const states = ["awake", "asleep", "awake, in a new isolate"] as const;

async function clientIn(network: Regions, kind: Kind, state: (typeof states)[number]): Promise<Client> {
  const client = await Client.warm(network, kind);
  await network.world.sleep(state === "asleep" ? 20_000 : 200);
  if (state === "awake, in a new isolate") client.isolate = network.isolate();
  return client;
}

describe.each(regions.flatMap((region) => kinds.map((kind) => [kind, region] as const)))(
  "a %s from %s",
  (kind, region) => {
    test("is at the limit of the distance", () =>
      inRegions(region, 1, async (network) => {
        const client = await Client.warm(network, kind);
        const limitMs = atLimit(region === "weur" ? 148 : 64);
        expect(await client.longestOf(5)).toBeLessThanOrEqual(limitMs);
        await network.world.sleep(3_000);
        expect(await client.longestOf(1)).toBeLessThanOrEqual(limitMs);
      }));

    describe.each(states)("%s,", (state) => {
      test.each(leaderFaults)("if %s, waits at most %i ms", (_, limitMs, strike) =>
        inRegions(region, 1, async (network) => {
          const client = await clientIn(network, kind, state);
          strike(network);
          expect(await client.longestOf(3)).toBeLessThanOrEqual(limitMs);
        }),
      );

      test.each(["both", "in", "out"] as const)(
        "if a follower's region hangs (%s), waits once, and is never in doubt",
        (way) =>
          inRegions(region, 1, async (network) => {
            const client = await clientIn(network, kind, state);
            const hung = region === "wnam" ? "enam" : region;
            network.hang = { region: hung, way };
            const tookMs: number[] = [];
            while (tookMs.length < 20) tookMs.push(await client.longestOf(1));
            const [longest, second, , fourth] = tookMs.sort((a, b) => b - a);
            expect(longest).toBeLessThanOrEqual(1_000);
            // Now and then a read waits for the round of a ping, but nothing waits for a second hedge.
            expect(second).toBeLessThan(400);
            const shortestMs = { wnam: 148, enam: 64 + 148, weur: 148 + 64 }[region];
            expect(fourth).toBeLessThanOrEqual(atLimit(shortestMs));
            expect([client.problems, termsOf(network).size]).toEqual([[], 1]);
          }),
      );
    });

    test("causes no election and few hedges while round trips jitter up to threefold", () =>
      inRegions(region, 1, async (network) => {
        const client = await Client.warm(network, kind);
        const requestsWith = async (jitter: number): Promise<number> => {
          Object.assign(network, { jitter, requests: 0 });
          await client.longestOf(100);
          return network.requests;
        };
        expect((await requestsWith(3)) / (await requestsWith(1))).toBeLessThanOrEqual(1.05);
        expect([client.problems, termsOf(network)]).toEqual([[], new Set([1])]);
      }));
  },
);

test.each(kinds)("with sixteen shards, a new isolate in a hung region waits for its %s only once", (kind) =>
  inRegions("weur", 16, async (network) => {
    const client = await clientIn(network, kind, "awake, in a new isolate");
    network.hang = { region: "weur", way: "both" };
    expect(await client.longestOf(3)).toBeLessThanOrEqual(1_000);
  }),
);

test("a hedged append is stored once, although both copies reach the leader", () =>
  inRegions("weur", 1, async (network) => {
    const client = await Client.warm(network, "plain append");
    network.barriers.add((_, to) => to.id === 3);
    expect(await client.longestOf(1)).toBeGreaterThan(400);
    expect([client.problems, network.oracle.find("log")?.records]).toEqual([[], [0, 1, 2, 3]]);
  }));

test("a hedged append is in doubt, and is not stored again, if the leader restarts between its copies", () =>
  inRegions("weur", 1, async (network) => {
    const client = await Client.warm(network, "plain append");
    network.barriers.add((_, to) => to.id === 3);
    network.world.scheduler.after(300, () => inWnam(network).map((one) => one.crash(0)));
    await client.longestOf(1);
    expect([client.problems, network.oracle.find("log")?.records]).toEqual([
      ["outcome-unknown"],
      [0, 1, 2, 3, 4],
    ]);
  }));

test("requests that a healthy leader lets wait share its probes, and slow down no other request", () =>
  inRegions("wnam", 1, async (network) => {
    const client = await Client.warm(network, "plain append");
    const leader = network.machine("main", 1);
    const serve = leader.request.bind(leader);
    leader.request = (request, ...rest) => {
      if (request.kind !== "command" || request.command.kind !== "delete") serve(request, ...rest);
    };
    for (let count = 0; count < 40; count += 1)
      void client.isolate.command({ kind: "delete", name: "other" });
    await network.world.sleep(1_000);
    network.requests = 0;
    await network.world.sleep(5_000);
    expect(network.requests).toBeLessThanOrEqual(5_000 / 400 + 1);
    expect(await client.longestOf(1)).toBeLessThanOrEqual(atLimit(64));
  }));

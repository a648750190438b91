import { describe, expect, test } from "vitest";
import { appendCommand, createCommand } from "../../../../src/log/state.ts";
import type { ProducerTuple } from "../../../../src/log/types.ts";
import { ProblemError } from "../../../../src/protocol/http/problem.ts";
import type { Region } from "../../../../src/protocol/platform/regions.ts";
import { decodeRequest } from "../../../../src/protocol/transport/request-codec.ts";
import { decodeBodyFromHeaders, nodePaths } from "../../../../src/protocol/transport/rpcs.ts";
import { searchSize } from "../../../support/suite/nightly.ts";
import { encodeBatch } from "../../clients/payload.ts";
import type { Cluster } from "../../cluster/cluster.ts";
import type { DirectClient } from "../../cluster/direct-client.ts";
import { inRegions, isolateIn, regions, requestsDuring, setJitter } from "./regions.ts";

const kinds = ["plain append", "producer's append", "read", "list"] as const;
type Kind = (typeof kinds)[number];

/** Sends one kind of request. The oracle checks each answer, and that no record is stored twice. */
class Client {
  isolate: DirectClient;
  readonly problems: string[] = [];
  readonly #cluster: Cluster;
  readonly #kind: Kind;
  #served = 0;
  #attempts = 0;

  constructor(cluster: Cluster, region: Region, kind: Kind) {
    this.#cluster = cluster;
    this.#kind = kind;
    this.isolate = isolateIn(cluster, region);
  }

  /** A client whose isolate knows the leader, of a cluster that is awake. */
  static async warm(cluster: Cluster, region: Region, kind: Kind, logAgeMs = 0): Promise<Client> {
    const client = new Client(cluster, region, kind);
    await client.isolate.command(createCommand("log"));
    if (logAgeMs > 0) await cluster.world.sleep(logAgeMs);
    await client.longestOf(3);
    return client;
  }

  /**
   * The longest time until one of `count` requests is served, in milliseconds. After a problem the client
   * tries again at once.
   */
  async longestOf(count: number): Promise<number> {
    const { scheduler } = this.#cluster.world;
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
    const batch = { count: 1, records: encodeBatch([record], this.#cluster.world.random, 8) };
    const outcome = await this.isolate.command(appendCommand("log", batch, { producer }));
    expect(outcome.kind).not.toBe("refused");
    return outcome;
  }
}

const atLimit = (shortestMs: number): number => 1.15 * shortestMs + 15;
const termsOf = ({ machines }: Cluster) => new Set(machines.map(({ status }) => status?.currentTerm));
const inWnam = ({ machines }: Cluster) => machines.filter(({ id }) => id === 1);

const leaderFaults: readonly [string, number, (cluster: Cluster) => unknown][] = [
  ["the leader restarts", 700, (cluster) => inWnam(cluster).map((one) => one.crash(0))],
  ["all nodes restart", 750, ({ machines }) => machines.map((one) => one.crash(0))],
  ["calls to the leader fail at once", 1_000, (cluster) => cluster.loseRegion("wnam", "fail")],
  ...(["both", "in", "out"] as const).map((way): (typeof leaderFaults)[number] => [
    `the leader's region hangs (${way})`,
    2_000,
    (cluster) => cluster.loseRegion("wnam", "drop", way),
  ]),
];

const states = ["awake", "asleep", "awake, in a new isolate"] as const;

/**
 * In a log's first minute, a caller that doesn't know the leader's clock must send its append twice (decision
 * 19). Every limit holds for both ages.
 */
const agesFor = (kind: Kind) => (kind.endsWith("append") ? [0, 61_000] : [0]);

async function clientIn(
  cluster: Cluster,
  region: Region,
  kind: Kind,
  state: (typeof states)[number],
  logAgeMs: number,
): Promise<Client> {
  const client = await Client.warm(cluster, region, kind, logAgeMs);
  await cluster.world.sleep(state === "asleep" ? 20_000 : 200);
  if (state === "awake, in a new isolate") client.isolate = isolateIn(cluster, region);
  return client;
}

/** The usual run has only the client that is farthest from the leader. */
const origins = searchSize({ usual: regions.filter((region) => region === "weur"), nightly: [...regions] });

describe.each(origins.flatMap((region) => kinds.map((kind) => [kind, region] as const)))(
  "a %s from %s",
  (kind, region) => {
    test("is at the limit of the distance", () =>
      inRegions(1, async (cluster) => {
        const client = await Client.warm(cluster, region, kind);
        const limitMs = atLimit(region === "weur" ? 148 : 64);
        expect(await client.longestOf(5)).toBeLessThanOrEqual(limitMs);
        await cluster.world.sleep(3_000);
        expect(await client.longestOf(1)).toBeLessThanOrEqual(limitMs);
      }));

    const cases = states.flatMap((state) => agesFor(kind).map((logAgeMs) => ({ state, logAgeMs })));
    describe.each(cases)("$state, with a log of $logAgeMs ms,", ({ state, logAgeMs }) => {
      test.each(leaderFaults)("if %s, waits at most %i ms", (_, limitMs, strike) =>
        inRegions(1, async (cluster) => {
          const client = await clientIn(cluster, region, kind, state, logAgeMs);
          strike(cluster);
          expect(await client.longestOf(3)).toBeLessThanOrEqual(limitMs);
          expect(client.problems).toEqual([]);
        }),
      );

      test.each(["both", "in", "out"] as const)(
        "if a follower's region hangs (%s), waits once, and is never in doubt",
        (way) =>
          inRegions(1, async (cluster) => {
            const client = await clientIn(cluster, region, kind, state, logAgeMs);
            const hung = region === "wnam" ? "enam" : region;
            cluster.loseRegion(hung, "drop", way);
            const tookMs: number[] = [];
            while (tookMs.length < 20) tookMs.push(await client.longestOf(1));
            const [longest, second, , fourth] = tookMs.sort((a, b) => b - a);
            expect(longest).toBeLessThanOrEqual(1_000);
            // Now and then a read waits for the round of a ping, but nothing waits for a second hedge.
            expect(second).toBeLessThan(400);
            const shortestMs = { wnam: 148, enam: 64 + 148, weur: 148 + 64 }[region];
            expect(fourth).toBeLessThanOrEqual(atLimit(shortestMs));
            expect([client.problems, termsOf(cluster).size]).toEqual([[], 1]);
          }),
      );
    });

    test("causes no election and few hedges while round trips jitter up to threefold", () =>
      inRegions(1, async (cluster) => {
        const client = await Client.warm(cluster, region, kind);
        const requestsWith = (jitter: number): Promise<number> => {
          setJitter(cluster, jitter);
          return requestsDuring(cluster, () => client.longestOf(100));
        };
        expect((await requestsWith(3)) / (await requestsWith(1))).toBeLessThanOrEqual(1.05);
        expect([client.problems, termsOf(cluster)]).toEqual([[], new Set([1])]);
      }));
  },
);

test.each(kinds.flatMap((kind) => agesFor(kind).map((logAgeMs) => ({ kind, logAgeMs }))))(
  "with sixteen shards, a new isolate in a hung region waits for its $kind only once (log of $logAgeMs ms)",
  ({ kind, logAgeMs }) =>
    inRegions(16, async (cluster) => {
      const client = await clientIn(cluster, "weur", kind, "awake, in a new isolate", logAgeMs);
      cluster.loseRegion("weur", "drop");
      expect(await client.longestOf(3)).toBeLessThanOrEqual(1_100);
    }),
);

test("a hedged append is stored once, although both copies reach the leader", () =>
  inRegions(1, async (cluster) => {
    const client = await Client.warm(cluster, "weur", "plain append");
    cluster.cut((_, to) => to.id === 3);
    expect(await client.longestOf(1)).toBeGreaterThan(400);
    expect([client.problems, cluster.oracle.find("log")?.records]).toEqual([[], [0, 1, 2, 3]]);
  }));

test("a hedged append is stored once, although the leader restarts between its copies", () =>
  inRegions(1, async (cluster) => {
    const client = await Client.warm(cluster, "weur", "plain append");
    cluster.cut((_, to) => to.id === 3);
    cluster.world.scheduler.after(300, () => inWnam(cluster).map((one) => one.crash(0)));
    await client.longestOf(1);
    expect([client.problems, cluster.oracle.find("log")?.records]).toEqual([[], [0, 1, 2, 3]]);
  }));

test("requests that a healthy leader lets wait share its probes, and slow down no other request", () =>
  inRegions(1, async (cluster) => {
    const client = await Client.warm(cluster, "wnam", "plain append");
    const leader = cluster.machine("main", 1);
    const receive = leader.receive.bind(leader);
    leader.receive = (call) => {
      if (!call.url.endsWith(nodePaths.request)) return receive(call);
      const { request } = decodeRequest(decodeBodyFromHeaders(call) ?? (call.body as Uint8Array));
      if (request.kind !== "command" || request.command.kind !== "delete") receive(call);
    };
    for (let count = 0; count < 40; count += 1)
      void client.isolate.command({ kind: "delete", name: "other" });
    await cluster.world.sleep(1_000);
    const requests = await requestsDuring(cluster, () => cluster.world.sleep(5_000));
    expect(requests).toBeLessThanOrEqual(5_000 / 400 + 1);
    expect(await client.longestOf(1)).toBeLessThanOrEqual(atLimit(64));
  }));

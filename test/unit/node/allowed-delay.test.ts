import fc from "fast-check";
import { expect, test } from "vitest";
import { costMs } from "../../../src/isolate/rate-limiter.ts";
import { RoundTrips } from "../../../src/node/requests/round-trips.ts";
import { caughtUpProgress } from "../../../src/raft/progress.ts";
import { toIndex } from "../../../src/raft/types.ts";

const APPEND_MS = costMs.request + costMs.write;

/** A leader of two voters. Its clock stands still during a cycle, as an object's does. */
class Leader {
  now = 0;
  readonly #peer = caughtUpProgress(toIndex(0), 0, 0);
  readonly #role = { name: "leader", durableIndex: 0, peers: new Map([[2, this.#peer]]) };
  readonly #state = { role: this.#role, lastIndex: 0, configuration: { voters: [1, 2] } };
  readonly #limiter = { workMs: 0 };
  readonly roundTrips = new RoundTrips({
    raft: { state: this.#state },
    options: { queueDelayMsMax: 125 },
    timeouts: { pingMs: 10_000 },
    limiter: this.#limiter,
    now: () => this.now,
  } as unknown as ConstructorParameters<typeof RoundTrips>[0]);

  /** Runs a cycle with this many appends, and returns the index of its entry. */
  append(count: number): number {
    this.#limiter.workMs += count * APPEND_MS;
    this.#state.lastIndex += 1;
    this.#peer.nextIndex = toIndex(this.#state.lastIndex + 1);
    this.#peer.sentAt = this.now;
    this.roundTrips.afterCycle();
    return this.#state.lastIndex;
  }

  writeEnds(): void {
    this.#role.durableIndex = this.#state.lastIndex;
    this.roundTrips.afterCycle();
  }

  peerAnswers(index: number): void {
    this.#peer.matchIndex = toIndex(index);
    this.#peer.answeredAt = this.now;
    this.roundTrips.afterCycle();
  }

  /** Sends a batch, which keeps the nodes busy for `workMs`. One more append comes before the answer. */
  replicate(count: number, workMs: number, distanceMs: number): void {
    this.append(count);
    this.now += workMs + distanceMs;
    this.writeEnds();
    const index = this.append(1);
    this.writeEnds();
    this.peerAnswers(index);
  }
}

const distances = fc.integer({ min: 1, max: 300 });

test("no load makes a leader allow a longer delay, even if its nodes take five times the estimate", () => {
  const batches = fc.array(fc.integer({ min: 1, max: 128 }), { minLength: 1 });
  const slowness = fc.double({ min: 0, max: 5, noNaN: true });
  fc.assert(
    fc.property(distances, batches, slowness, (distanceMs, counts, factor) => {
      const leader = new Leader();
      leader.replicate(1, 0, distanceMs);
      const idleMs = leader.roundTrips.delayMsMax;
      for (const count of counts) {
        leader.replicate(count, Math.floor(count * APPEND_MS * factor), distanceMs);
        expect(leader.roundTrips.delayMsMax).toBeLessThanOrEqual(idleMs);
      }
    }),
  );
});

test("a leader allows for a longer distance after one round trip", () => {
  const slowdowns = fc.integer({ min: 1_000, max: 3_000 });
  fc.assert(
    fc.property(distances, slowdowns, fc.integer({ min: 1, max: 30 }), (distanceMs, slowMs, count) => {
      const leader = new Leader();
      leader.replicate(1, 0, distanceMs);
      leader.replicate(count, 0, slowMs);
      expect(leader.roundTrips.delayMsMax).toBeGreaterThan(slowMs);
    }),
  );
});

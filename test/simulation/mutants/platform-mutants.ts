import type { TestedMutant } from "./mutant.ts";

/** Known faults in the rules of decision 72. None of them breaks safety. */
export const platformMutants: readonly TestedMutant[] = [
  {
    name: "platform: Cloudflare's overload shrinks no limit",
    file: "src/protocol/transport/failures.ts",
    original: 'shrinksLimit: "at-leader",',
    fault: 'shrinksLimit: "no",',
    tests: "test/routing/failures.test.ts",
    named: "are held back",
  },
  {
    name: "platform: an overloaded follower counts as its leader",
    file: "src/routing/attempts.ts",
    original: "isAtLeader || this.#overloads >= this.#members",
    fault: "true",
    tests: "test/routing/failures.test.ts",
    named: "only a follower",
  },
  {
    name: "platform: an overloaded leader's hint is never checked",
    file: "src/routing/to-leader.ts",
    original: "!hints.takeRecheck(this.#calls.present, world.now())",
    fault: "true",
    tests: "test/routing/failures.test.ts",
    named: "find the successor",
  },
  {
    name: "platform: calls to a silent peer pile up",
    file: "src/node/peer-calls.ts",
    original: "newest.call.abort();",
    fault: "",
    tests: "test/node/peer-calls.test.ts",
    named: "at most two",
  },
  {
    name: "platform: a vote waits for calls that hang",
    file: "src/node/peer-calls.ts",
    original: "mayBeAnswered && messages.every(isHeartbeat)",
    fault: "mayBeAnswered",
    tests: "test/node/peer-calls.test.ts",
    named: "request for votes",
  },
  {
    name: "platform: a healed peer waits for a timeout",
    file: "src/node/peer-calls.ts",
    original: "mayBeAnswered && messages.every(isHeartbeat)",
    fault: "messages.every(isHeartbeat)",
    tests: "test/node/peer-calls.test.ts",
    named: "that heals",
  },
  {
    name: "platform: a slow peer gets no time to answer",
    file: "src/node/peer-calls.ts",
    original: "peer.calls[1]",
    fault: "peer.calls.at(-2)",
    tests: "test/node/peer-calls.test.ts",
    named: "three heartbeats",
  },
  {
    name: "platform: each request starts the other members",
    file: "src/routing/prestart.ts",
    original: "state.usedAt.set(shard.name, now);",
    fault: "",
    tests: "test/routing/prestart.test.ts",
    named: "once for each pause",
  },
];

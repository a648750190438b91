import { foundBy, type TestedMutant } from "./mutant.ts";

/** Known faults in the rules of decisions 70 and 72. None of them breaks safety. */
export const platformMutants: readonly TestedMutant[] = [
  ...foundBy("test/unit/routing/failures.slow.test.ts", [
    {
      name: "platform: Cloudflare's overload shrinks no limit",
      file: "src/protocol/transport/failures.ts",
      original: 'shrinksLimit: "at-leader",',
      fault: 'shrinksLimit: "no",',
      named: "are held back",
    },
    {
      name: "platform: an overloaded follower counts as its leader",
      file: "src/routing/attempts.ts",
      original: "isAtLeader || this.#overloads >= this.#members",
      fault: "true",
      named: "only a follower",
    },
    {
      name: "platform: an overloaded leader's hint is never checked",
      file: "src/routing/to-leader.ts",
      original: "!hints.takeRecheck(this.#rpcs.present, world.now())",
      fault: "true",
      named: "find the successor",
    },
  ]),
  ...foundBy("test/unit/node/peer-rpcs.slow.test.ts", [
    {
      name: "platform: calls to a silent peer pile up",
      file: "src/node/peer-rpcs.ts",
      original: "timeouts.isSilent(to)",
      fault: "false",
      named: "at most two",
    },
    {
      name: "platform: a vote waits for calls that hang",
      file: "src/node/peer-rpcs.ts",
      original: "mayBeAnswered && messages.every(isHeartbeat)",
      fault: "mayBeAnswered",
      named: "request for votes",
    },
    {
      name: "platform: a healed peer waits for a timeout",
      file: "src/node/peer-rpcs.ts",
      original: "mayBeAnswered && messages.every(isHeartbeat)",
      fault: "messages.every(isHeartbeat)",
      named: "that heals",
    },
    {
      name: "platform: a slow peer gets no time to answer",
      file: "src/node/peer-rpcs.ts",
      original: "open.slice(1,",
      fault: "open.slice(0,",
      named: "three heartbeats",
    },
  ]),
  {
    name: "platform: each request starts the other members",
    file: "src/routing/prestart.ts",
    original: "state.usedAt.set(shard.name, now);",
    fault: "",
    tests: "test/unit/routing/prestart.test.ts",
    named: "once for each pause",
  },
  ...foundBy("test/unit/isolate/held-clock.test.ts", [
    {
      name: "platform: pauses that overlap hold the clock back",
      file: "src/isolate/timers.ts",
      original: "if (this.#steps > 0) this.#disarm();",
      fault: "",
      named: "always overlap",
    },
    {
      name: "platform: a flood of events starves the pauses",
      file: "src/isolate/timers.ts",
      original: "if (this.#steps > 0) this.#disarm();",
      fault: "this.#disarm();",
      named: "always overlap",
    },
  ]),
  ...foundBy("test/simulation/held-clock.slow.test.ts", [
    {
      name: "platform: each retry of an output has its own timer",
      file: "src/routing/isolate.ts",
      original: "sleepWith(object.after)",
      fault: "sleepWith(startPlainTimer)",
      named: "the clock keeps up",
    },
    {
      name: "platform: each slow RPC of an output has its own timer",
      file: "src/routing/isolate.ts",
      original: "timerReportingSlow(slow, after)",
      fault: "timerReportingSlow(slow)",
      named: "the clock keeps up",
    },
  ]),
];

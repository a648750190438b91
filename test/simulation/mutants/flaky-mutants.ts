import { foundBy, type TestedMutant } from "./mutant.ts";

/** Known faults in the rules of decision 87. */
export const flakyMutants: readonly TestedMutant[] = [
  ...foundBy("test/simulation/flaky-platform.slow.test.ts", [
    {
      name: "flaky: one failed ping starts a campaign",
      file: "src/node/failure-detector.ts",
      original: "isFlaky && this.#ping === ping",
      fault: "false",
      named: "half of all",
    },
    {
      name: "flaky: one failed RPC pauses a peer",
      file: "src/node/object-host.ts",
      original: "isKept || this.#flaky.takeRetry(to)",
      fault: "isKept",
      named: "entries to a flaky peer",
    },
    {
      name: "flaky: a second copy's failure says that nothing happened",
      file: "src/node/serving/context.ts",
      original: "isResent && !isSuccess(answer)",
      fault: "false",
      named: "sent an append twice",
    },
    {
      name: "flaky: a dead peer gets retries",
      file: "src/node/flaky-links.ts",
      original: "count < FAILURES_MAX && ",
      fault: "",
      named: "dies amid",
    },
    {
      name: "flaky: each heartbeat sets an alarm on a slow disk",
      file: "src/node/alarm-scheduler.ts",
      original: "timeouts.writeMs <= SLOW_WRITE_SHARE * options.pingMs",
      fault: "true",
      named: "few alarms",
    },
    {
      name: "flaky: a follower does not time its own disk",
      file: "src/node/failure-detector.ts",
      original: "isSilent && timeouts.pingMs === options.pingMs",
      fault: "false",
      named: "first write of a slowdown",
    },
    {
      name: "flaky: a leader that Cloudflare refuses stays",
      file: "src/node/serving/context.ts",
      original: "deps.sickness.doubtLeader();\n      return give(",
      fault: "return give(",
      named: "calls it overloaded",
    },
    {
      name: "flaky: a transfer to a silent peer begins",
      file: "src/node/serving/serve.ts",
      original: "placement.isSilent(to)",
      fault: "false",
      named: "silent peer",
    },
  ]),
  ...foundBy("test/simulation/sickness.slow.test.ts", [
    {
      name: "flaky: a slowdown is shed as overload",
      file: "src/node/requests/round-trips.ts",
      original: "write !== null && write.index <= role.durableIndex",
      fault: "false",
      named: "sudden",
    },
    {
      name: "flaky: a slowdown causes a slow start",
      file: "src/routing/node-rpcs.ts",
      original: " && !search.isSpurious(tookMs, now)",
      fault: "",
      named: "sudden",
    },
  ]),
  ...foundBy("test/simulation/load.slow.test.ts", [
    {
      name: "flaky: a leader hands over because of a burst",
      file: "src/node/sickness/monitor.ts",
      original: "if (!isExplained) link.failed",
      fault: "link.failed",
      named: "refuse its followers",
    },
    {
      name: "flaky: a burst explains any failed RPC",
      file: "src/node/sickness/monitor.ts",
      original: "wasOverloaded && gossip.hadBurst",
      fault: "gossip.hadBurst",
      named: "fail in another way",
    },
  ]),
  {
    name: "flaky: a hedge that has ended takes a turn to search",
    file: "src/routing/attempts.ts",
    original: "if (this.#hasEnded) throw this.problem();",
    fault: "",
    tests: "test/unit/routing/attempts.test.ts",
    named: "only while it lasts",
  },
  ...foundBy("test/unit/routing/throttle.test.ts", [
    {
      name: "flaky: a leader that sheds requests is hedged as early as any",
      file: "src/routing/node-rpcs.ts",
      original: "isShedding(this.state.world.now()) ? 2 : 1",
      fault: "isShedding(this.state.world.now()) ? 1 : 1",
      named: "is hedged later",
    },
  ]),
  ...foundBy("test/unit/node/allowed-delay.test.ts", [
    {
      name: "flaky: the work of a large cycle counts as distance",
      file: "src/node/requests/round-trips.ts",
      original: " - cycleWorkMs / QUIET_SHARE",
      fault: "",
      named: "no load",
    },
  ]),
];

import type { Invocation, JobResult, Report } from "../../../../src/core/handlers/invocation.ts";
import type { Outcome } from "../../../../src/core/log/outcome.ts";
import type { AppendCommand } from "../../../../src/core/log/types.ts";
import { Clocks, reportingSlow } from "../../../../src/isolate/time.ts";
import { DELIVERY_MS, type HandlerHost } from "../../../../src/node/host.ts";
import { ProblemError } from "../../../../src/protocol/http/problem.ts";
import { PendingJobs } from "../../../../src/protocol/transport/reports.ts";
import { type Api, createApi } from "../../../../src/routing/context.ts";
import { isolate } from "../../../../src/routing/isolate.ts";
import { firstShard } from "../../../../src/routing/shard.ts";
import type { Call, Nodes } from "../../../../src/routing/world.ts";
import type { Definition } from "../../../../src/runner/definition.ts";
import { Runner } from "../../../../src/runner/runner.ts";
import { nodesOf } from "../../splits/isolate.ts";
import type { Machine } from "../../splits/machine.ts";
import type { SplitWorld } from "../../splits/world.ts";
import type { ClusterNetwork } from "../network.ts";
import { varsOf } from "../plan.ts";
import type { Deployments } from "./deployments.ts";
import type { HandlerNemesis } from "./nemesis.ts";

interface Deps {
  readonly world: SplitWorld;
  readonly network: ClusterNetwork;
  readonly nemesis: HandlerNemesis;
  readonly deployments: Deployments;
}

/** What `ObjectCalls` is in production: a node's way to its real runners, and to the real routing. */
export class SimulatedHandlerHost implements HandlerHost {
  readonly #machine: Machine;
  readonly #deps: Deps;
  readonly #runners = new Map<string, Runner>();
  #routing: { readonly instance: number; readonly api: Api; readonly nodes: Nodes } | null = null;

  constructor(machine: Machine, deps: Deps) {
    this.#machine = machine;
    this.#deps = deps;
  }

  get declarations(): readonly Definition[] {
    return this.#deps.deployments.codeOf(this.#machine);
  }

  secret(): string {
    return crypto.randomUUID();
  }

  /** The runner goes on if its caller has crashed or given up. */
  invoke(invocation: Invocation, timeoutMs: number, report: (report: Report) => void): void {
    const { world, nemesis } = this.#deps;
    const { handler, jobs } = invocation;
    const machine = this.#machine;
    const back = machine.wayBack();
    const pending = new PendingJobs(invocation, (results) => {
      for (const [job, { kind }] of results)
        world.say(() => `${machine.name} ran ${handler} in ${jobs[job]?.log}: ${kind}`);
      back(() => {
        nemesis.ambush(machine);
        report(results.map(([job, result]) => [job, withoutStacks(result)]));
      });
    });
    machine.leave(() => {
      const cancel = world.after(timeoutMs, () => pending.end({ kind: "lost" }));
      world.spawn(this.#run(invocation, pending).finally(cancel));
    });
  }

  async #run(invocation: Invocation, pending: PendingJobs): Promise<void> {
    const { world, nemesis } = this.#deps;
    const strikes = (fault: string): boolean => world.strikes(nemesis.runnerFaults, `a runner ${fault}`);
    await world.sleep(world.random.float() * (strikes("is late") ? 3_000 : 10));
    if (strikes("loses a call")) return pending.end({ kind: "lost" });
    const declared = strikes("has another version") ? [] : this.declarations;
    const handler = declared.find(({ name }) => name === invocation.handler);
    // Reports share a stream. A late one delays those behind it, and none follows a lost one.
    let stream = Promise.resolve();
    await this.#runnerOf(invocation).invoke(handler, invocation.jobs, (report) => {
      stream = stream.then(async () => {
        if (strikes("loses its answer")) return pending.end({ kind: "lost" });
        if (strikes("answers late")) await world.sleep(world.random.float() * 10_000);
        pending.report(report);
      });
      world.spawn(stream);
    });
    await stream;
  }

  #runnerOf(invocation: Invocation): Runner {
    const { world } = this.#deps;
    const name = `${invocation.handler}/${invocation.runner}`;
    const known = this.#runners.get(name);
    if (known?.needsReset === false) return known;
    const runner = new Runner({
      env: {},
      pool: world.plan.options.pool,
      after: world.after,
      now: () => Date.now(),
      outages: () => 0,
      logError: (line, thrown) => world.say(() => `${line} ${thrown}`),
    });
    this.#runners.set(name, runner);
    return runner;
  }

  append(command: AppendCommand, _version: number, done: (answer: Outcome | string) => void): void {
    const { world, nemesis } = this.#deps;
    const machine = this.#machine;
    const back = machine.wayBack();
    if (this.#routing?.instance !== machine.workingInstance) this.#routing = this.#connect();
    const { api, nodes } = this.#routing;
    const send = async (): Promise<void> => {
      // The routing's calls are steps of the machine, so the present step must end first.
      await null;
      const env = varsOf(world.plan) as Call["env"];
      const beganAt = machine.now();
      const call = { env, nodes, deadline: beganAt + DELIVERY_MS, beganAt, location: null };
      const answer = await api.shards.command(call, firstShard(env), command).catch(messageOf);
      const kind = typeof answer === "string" ? "no outcome" : answer.kind;
      const isRepeat = typeof answer !== "string" && answer.kind === "appended" && answer.duplicate;
      world.coverage.count(`handlers: an output for another shard, ${isRepeat ? "duplicate" : kind}`);
      const isLost = world.strikes(nemesis.lostAnswers, "an output's answer is lost");
      back(() => done(isLost ? "no answer" : answer));
    };
    nemesis.ambush(machine);
    world.spawn(send());
  }

  /** The routing of one instance. Each call waits at the output gate, and none outlives the instance. */
  #connect() {
    const { world, network } = this.#deps;
    const machine = this.#machine;
    const back = machine.wayBack();
    const clocks = new Clocks();
    const nodes: Nodes = {
      ...nodesOf(world, network),
      async ask(to, request, terms) {
        await world.promise<void>((resolve) => back(() => machine.leave(resolve)));
        const endWatch = terms.slow && reportingSlow(terms.slow)(terms.timeoutMs, () => {});
        return network.ask(machine, clocks, to, request, terms).finally(endWatch);
      },
    };
    const api = createApi({ ...isolate, nodes: () => nodes, now: () => machine.now() });
    return { instance: machine.workingInstance, api, nodes };
  }
}

function withoutStacks(result: JobResult): JobResult {
  if (result.kind !== "handled") return result;
  const { skipped, failure } = result;
  return { ...result, skipped: skipped.map(withoutStack), failure: failure && withoutStack(failure) };
}

/** A stack has paths. Their length would change the size of an entry, and so the history of a seed. */
function withoutStack<T extends { readonly error: string }>(failure: T): T {
  return { ...failure, error: failure.error.replace(/\n.*/s, "") };
}

/** Any other error than a problem is a defect. */
function messageOf(error: unknown): string {
  if (error instanceof ProblemError) return error.message;
  throw error;
}

import { DELIVERY_MS, type HandlerHost } from "../../../../src/handlers/leader/host.ts";
import type { Invocation, JobResult, Report } from "../../../../src/handlers/rules/invocation.ts";
import type { Definition } from "../../../../src/handlers/runner/definition.ts";
import { Runner } from "../../../../src/handlers/runner/runner.ts";
import { PendingJobs } from "../../../../src/handlers/wire/reports.ts";
import { Clocks, reportingSlow } from "../../../../src/isolate/time.ts";
import type { Outcome } from "../../../../src/log/outcome.ts";
import type { AppendCommand } from "../../../../src/log/types.ts";
import { ProblemError } from "../../../../src/protocol/http/problem.ts";
import { type Api, createApi } from "../../../../src/routing/context.ts";
import { isolate } from "../../../../src/routing/isolate.ts";
import { firstShard } from "../../../../src/routing/shard.ts";
import type { Call, Nodes } from "../../../../src/routing/world.ts";
import { nodesOf } from "../../splits/isolate.ts";
import type { Machine } from "../../splits/machine.ts";
import type { SplitWorld } from "../../splits/world.ts";
import type { ClusterNetwork } from "../network.ts";
import { varsOf } from "../plan.ts";
import type { Deployments, Release } from "./deployments.ts";
import type { HandlerNemesis } from "./nemesis.ts";

interface Deps {
  readonly world: SplitWorld;
  readonly network: ClusterNetwork;
  readonly nemesis: HandlerNemesis;
  readonly deployments: Deployments;
}

interface Instance extends Release {
  readonly runner: Runner;
  /** The newest version that was deployed when the instance started. */
  readonly startedUnder: number;
}

/** What `ObjectCalls` is in production: a node's way to its real runners, and to the real routing. */
export class SimulatedHandlerHost implements HandlerHost {
  readonly #machine: Machine;
  readonly #deps: Deps;
  readonly #runners = new Map<string, Instance>();
  #routing: { readonly instance: number; readonly api: Api; readonly nodes: Nodes } | null = null;

  constructor(machine: Machine, deps: Deps) {
    this.#machine = machine;
    this.#deps = deps;
  }

  get declarations(): readonly Definition[] {
    return this.#deps.deployments.releaseOf(this.#machine).code;
  }

  secret(): string {
    return crypto.randomUUID();
  }

  /** The runner goes on if its caller has crashed or given up, as it would if it never heard of that. */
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
    const { world, nemesis, deployments } = this.#deps;
    const strikes = (fault: string): boolean => world.strikes(nemesis.runnerFaults, `a runner ${fault}`);
    await world.sleep(world.random.float() * (strikes("is late") ? 3_000 : 10));
    if (strikes("loses a call")) return pending.end({ kind: "lost" });
    const { runner, version, code, startedUnder } = this.#instanceOf(invocation);
    const declared = strikes("has another version") ? [] : code;
    const handler = declared.find(({ name }) => name === invocation.handler);
    const refusal = runner.refusalOf(handler, invocation);
    if (refusal === "restart") {
      world.coverage.count("handlers: a runner restarted to get new code");
      this.#runners.delete(runnerName(invocation));
      return this.#run(invocation, pending);
    }
    if (refusal !== null) return pending.end(refusal);
    deployments.versions.check(startedUnder, invocation);
    // Reports share a stream. A late one delays those behind it, and none follows a lost one.
    let stream = Promise.resolve();
    await runner.invoke(handler, invocation.jobs, (report) => {
      deployments.versions.reported(version, report);
      stream = stream.then(async () => {
        if (strikes("loses its answer")) return pending.end({ kind: "lost" });
        if (strikes("answers late")) await world.sleep(world.random.float() * 10_000);
        pending.report(report);
      });
      world.spawn(stream);
    });
    await stream;
  }

  #instanceOf(invocation: Invocation): Instance {
    const { world, deployments } = this.#deps;
    const name = runnerName(invocation);
    const known = this.#runners.get(name);
    const isReplaced = world.healed && known?.version !== deployments.newest.version;
    if (known?.runner.needsReset === false && !isReplaced) return known;
    const release = deployments.drawForRunner(this.#machine);
    const runner = new Runner({
      env: {},
      version: release.version,
      declarations: release.code,
      pool: world.plan.options.pool,
      after: world.after,
      now: () => Date.now(),
      outages: () => 0,
      logError: (line, thrown) => {
        world.say(() => `${line} ${thrown}`);
        if (`${thrown}`.includes("Deploy forward"))
          world.coverage.count("handlers: old code met a newer state");
      },
    });
    const instance = { ...release, runner, startedUnder: deployments.newest.version };
    this.#runners.set(name, instance);
    return instance;
  }

  append(command: AppendCommand, version: number, done: (answer: Outcome | string) => void): void {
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
      const call = {
        env,
        nodes,
        deadline: beganAt + DELIVERY_MS,
        beganAt,
        location: null,
        header: { version },
      };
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

const runnerName = ({ handler, runner }: Invocation): string => `${handler}/${runner}`;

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

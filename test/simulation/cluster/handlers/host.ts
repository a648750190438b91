import type { Handled, Invocation, InvocationResult } from "../../../../src/core/handlers/invocation.ts";
import type { Outcome } from "../../../../src/core/log/outcome.ts";
import type { AppendCommand } from "../../../../src/core/log/types.ts";
import { Clocks, reportingSlow } from "../../../../src/isolate/time.ts";
import { DELIVERY_MS, type HandlerHost } from "../../../../src/node/host.ts";
import { ProblemError } from "../../../../src/protocol/http/problem.ts";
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
import type { HandlerNemesis } from "./nemesis.ts";

interface Deps {
  readonly world: SplitWorld;
  readonly network: ClusterNetwork;
  readonly nemesis: HandlerNemesis;
  readonly definitions: readonly Definition[];
}

/** What `ObjectCalls` is in production: a node's way to its real runners, and to the real routing. */
export class SimulatedHandlerHost implements HandlerHost {
  readonly declarations: readonly Definition[];
  readonly #machine: Machine;
  readonly #deps: Deps;
  readonly #runners = new Map<string, (invocation: Invocation) => Promise<Handled>>();
  #routing: { readonly instance: number; readonly api: Api; readonly nodes: Nodes } | null = null;

  constructor(machine: Machine, deps: Deps) {
    const { world, definitions } = deps;
    this.declarations = definitions;
    this.#machine = machine;
    this.#deps = deps;
    for (const definition of definitions) {
      const runner = new Runner({
        env: {},
        waitsMax: 12,
        after: world.after,
        now: () => Date.now(),
        outages: () => 0,
        logError: (line, thrown) => world.say(() => `${line} ${thrown}`),
      });
      this.#runners.set(definition.name, (invocation) => runner.run(definition, invocation));
    }
  }

  secret(): string {
    return crypto.randomUUID();
  }

  /** The runner goes on if its caller has crashed or given up. */
  invoke(invocation: Invocation, timeoutMs: number, done: (result: InvocationResult) => void): void {
    const { world, nemesis } = this.#deps;
    const machine = this.#machine;
    const back = machine.wayBack();
    const call = async (): Promise<void> => {
      const late = Promise.withResolvers<InvocationResult>();
      const cancel = world.after(timeoutMs, () => late.resolve({ kind: "lost" }));
      const result = await Promise.race([late.promise, this.#run(invocation)]).finally(cancel);
      world.say(() => `${machine.name} ran ${invocation.handler} in ${invocation.log}: ${result.kind}`);
      back(() => {
        nemesis.ambush(machine);
        done(result);
      });
    };
    machine.leave(() => world.spawn(call()));
  }

  async #run(invocation: Invocation): Promise<InvocationResult> {
    const { world, nemesis } = this.#deps;
    const strikes = (fault: string): boolean => world.strikes(nemesis.runnerFaults, `a runner ${fault}`);
    await world.sleep(world.random.float() * (strikes("is late") ? 3_000 : 10));
    const run = this.#runners.get(invocation.handler);
    if (run === undefined || strikes("has another version"))
      return { kind: "unavailable", error: "The runner has another version of the code." };
    if (strikes("loses a call")) return { kind: "lost" };
    const handled = await run(invocation);
    if (strikes("loses its answer")) return { kind: "lost" };
    if (strikes("answers late")) await world.sleep(world.random.float() * 10_000);
    const { skipped, failure } = handled;
    return { ...handled, skipped: skipped.map(withoutStack), failure: failure && withoutStack(failure) };
  }

  append(command: AppendCommand, done: (answer: Outcome | string) => void): void {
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
      back(() => done(answer));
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

/** A stack has paths. Their length would change the size of an entry, and so the history of a seed. */
function withoutStack<T extends { readonly error: string }>(failure: T): T {
  return { ...failure, error: failure.error.replace(/\n.*/s, "") };
}

/** Any other error than a problem is a defect. */
function messageOf(error: unknown): string {
  if (error instanceof ProblemError) return error.message;
  throw error;
}

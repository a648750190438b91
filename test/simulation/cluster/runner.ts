import type { Invocation } from "../../../src/handlers/rules/invocation.ts";
import { reportReader } from "../../../src/handlers/wire/reports.ts";
import { codeVersionOf } from "../../../src/protocol/platform/version.ts";
import { unpackWire } from "../../../src/protocol/transport/wire-format.ts";
import "../platform/cloudflare-workers.ts";
import { SimulatedObject } from "../platform/durable-object.ts";
import type { Instance } from "../platform/instance.ts";
import type { IoContext } from "../platform/io-context.ts";
import type { Call } from "../platform/namespace.ts";
import type { Cluster } from "./cluster.ts";
import type { Deployments } from "./deployments.ts";
import type { Machine } from "./machine.ts";

const { TimberlineRunner } = await import("../../../src/handlers/runner/timberline-runner.ts");

/** The Durable Object of a runner. It runs the deployed class, and has its reports audited. */
export class RunnerObject extends SimulatedObject {
  readonly node: Machine;
  readonly #cluster: Cluster;
  readonly #deployments: Deployments;
  /** The newest version that was deployed when the instance started. */
  #startedUnder = 0;

  constructor(cluster: Cluster, name: string, region: string, deployments: Deployments) {
    super(cluster, name, region, cluster.world.trueClock);
    this.node = cluster.machines.find((machine) => name.startsWith(`${machine.name}/`)) as Machine;
    this.#cluster = cluster;
    this.#deployments = deployments;
  }

  protected construct(state: DurableObjectState, { isolate }: Instance): DurableObject {
    this.#startedUnder = this.#deployments.newest.version;
    return new TimberlineRunner(state, isolate.env);
  }

  called() {
    return "at most once" as const;
  }

  answered({ body }: Call, answer: Response | Uint8Array, { isolate }: IoContext): void {
    if (!(answer instanceof Uint8Array)) return;
    const { versions } = this.#deployments;
    const invocation = unpackWire(body as Uint8Array)[0] as Invocation;
    versions.check(this.#startedUnder, invocation);
    reportReader((report) => {
      versions.reported(codeVersionOf(isolate.env), report);
      for (const [job, result] of report) {
        this.world.say(() => `${this.name} ran ${invocation.jobs[job]?.log}: ${result.kind}`);
        if (result.kind === "handled" && result.failure?.error.includes("Deploy forward"))
          this.world.coverage.count("handlers: old code met a newer state");
      }
    })(answer);
    this.#cluster.moments.emit("output", this.node);
  }

  /** A runner resets itself to get the deployed code. */
  override aborted(instance: Instance, reason: string): void {
    this.world.coverage.count(`handlers: ${reason}`);
    if (instance === this.instance) this.redeploy();
  }
}

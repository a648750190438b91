/** The long faults of handlers. Each deploys a handler of its own for the drill's log. */

import { defineHandler, type HandlerContext } from "../../../../src/handlers/runner/definition.ts";
import { shardIdOf } from "../../../../src/log/slot.ts";
import { DirectClient } from "../direct-client.ts";
import { allIsWell } from "./oracle.ts";
import { type BeginFault, type DrillSite, logIn, stopMachines } from "./site.ts";

const handler = "drill";

async function deploy(
  site: DrillSite,
  run: (context: HandlerContext) => void,
  maxRetries = 20,
): Promise<void> {
  const { deployments, cluster, world } = site;
  const options = { logs: "log-drill/in/*", onFailure: "stop", maxRetries } as const;
  const added = defineHandler(handler, options, {
    form: "record",
    run: (_: unknown, context: HandlerContext) => run(context),
  });
  deployments.deploy("drill", [added]);
  // A sleeping shard only meets new code with its next request.
  await new DirectClient(cluster).list();
  await world.sleep(1_000);
}

const failure =
  (kind: "handler-failing" | "handler-stopped"): BeginFault =>
  async (site) => {
    const stops = kind === "handler-stopped";
    let isDown = true;
    const run = (): void => {
      if (isDown) throw new Error("The receiver is down.");
    };
    await deploy(site, run, stops ? 1 : 20);
    const end = async (): Promise<void> => {
      isDown = false;
      if (stops) await site.client.handler(handler).resume();
    };
    return {
      ...allIsWell,
      named: [{ kinds: [kind], handler, log: site.log }],
      needsOperator: stops,
      requestEveryMs: 5_000,
      end,
    };
  };

export const handlerFaults = {
  "a handler fails": failure("handler-failing"),
  "a handler stops": failure("handler-stopped"),

  "a log waits for its tenant": async (site) => {
    const { client, ledger, log, record } = site;
    const limit = (appendsPerSecond: number | null) =>
      client.cluster().limit("log-drill/", { appendsPerSecond });
    let outputs = 45;
    await limit(1);
    await deploy(site, ({ emit }) => {
      for (let left = outputs; left > 0; left -= 1) emit(logIn(ledger, "log-drill/out/"), record());
    });
    const end = () => {
      outputs = 1;
      return limit(null);
    };
    return {
      ...allIsWell,
      named: [{ kinds: ["handler-failing"], handler, log }],
      requestEveryMs: 5_000,
      end,
    };
  },

  "timers wait for another shard": async (site) => {
    const { cluster, ledger, log, record } = site;
    const other = cluster.oracle.ledgers.findLast((one) => one !== ledger);
    if (other === undefined) return null;
    await deploy(site, ({ emit }) => emit(logIn(other, "log-drill/out/"), record(), { delay: 1_000 }));
    // The deployment has restarted the Worker, which may need the other shard to find this one.
    await site.client.cluster().status();
    return {
      named: [
        { kinds: ["timers-overdue"], handler, log },
        { kinds: ["no-majority"], shard: shardIdOf(other.shard) },
      ],
      takesAppends: false,
      needsOperator: true,
      requestEveryMs: 10_000,
      end: stopMachines(cluster.machines.filter(({ shard }) => shard === other.shard)),
    };
  },
} satisfies Record<string, BeginFault>;

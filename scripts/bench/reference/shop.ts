import type { RequestListener } from "node:http";
import { fileURLToPath } from "node:url";
import { withReceiver } from "../handlers/receiver.ts";
import { type DistantCluster, type Setup, setups, withDistantCluster } from "../regions/cluster.ts";
import { until } from "../regions/faults.ts";
import { Sender } from "./sender.ts";
import {
  CUSTOMERS,
  ordersLog,
  ordersRetention,
  type Producer,
  producers,
  receiver,
  regions,
} from "./workload.ts";

const entryPoint = fileURLToPath(new URL("../worker/reference.ts", import.meta.url));

/** The reference application on a local cluster. */
export interface Shop {
  readonly cluster: DistantCluster;
  readonly sender: Sender;
}

export interface ShopOptions {
  /** Whether orders go through the Worker's `client` instead of the HTTP API. */
  readonly client: boolean;
  readonly hasHandlers: boolean;
  readonly trace: boolean;
  /** Replaces the usual receiver. The path of each call is the order's log and position. */
  readonly listener?: RequestListener;
  readonly worker?: Setup["worker"];
}

/** Runs a new shop while `use` runs: three distant nodes under the strict runtime, with default options. */
export function withReferenceShop<T>(options: ShopOptions, use: (shop: Shop) => Promise<T>): Promise<T> {
  return withReceiver(options.listener ?? receive, (url) => withCustomers(url, options, use));
}

export const receive: RequestListener = (_, response) => {
  response.statusCode = Math.random() < receiver.failureRate ? 500 : 204;
  setTimeout(() => response.end(), receiver.latencyMs);
};

function withCustomers<T>(
  receiverUrl: string,
  options: ShopOptions,
  use: (shop: Shop) => Promise<T>,
): Promise<T> {
  const vars = {
    RECEIVER: receiverUrl,
    HANDLERS: String(options.hasHandlers),
    // This is the default, which the other benchmarks turn off.
    TIMBERLINE_FOLLOW_WRITERS: "on",
    ...options.worker?.vars,
  };
  const setup = { ...setups.three, regions, worker: { ...options.worker, entryPoint, strict: {}, vars } };
  return withDistantCluster(setup, options.trace, async (cluster) => {
    const sender = new Sender(cluster.url, options.client);
    try {
      await createCustomers(sender);
      await cluster.resetLeaders();
      return await use({ cluster, sender });
    } finally {
      sender.close();
    }
  });
}

/** Each producer creates its share of the logs. That also starts its isolate, which then knows the leader. */
export async function createCustomers(sender: Sender, from = producers): Promise<void> {
  const createShare = async (producer: Producer, first: number): Promise<void> => {
    for (let customer = first; customer < CUSTOMERS; customer += from.length) {
      const log = ordersLog(customer);
      const create = () => sender.create(producer, log, { retention: ordersRetention });
      await until(`the log ${log}`, async () => (await create()).failure === null);
    }
  };
  await Promise.all(from.map(createShare));
}

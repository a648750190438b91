import { Problem } from "../../http/problem.ts";
import { CONSUMER_PREFIX, consumerIn } from "../../log/documents.ts";
import { ask, type Visit } from "../../routing/visit.ts";
import type { Metric } from "./exposition.ts";

/** Consumers of one log that are reported, at most: the first by name. Reading them is work for a node. */
const consumersMax = 200;

/** The nearest node's own rows will do, and so a cluster that sleeps is not woken. */
const here = { consistency: "local", min_index: 0 } as const;

/** Where a consumer of a log is. */
export interface Consumption {
  readonly log: string;
  readonly consumer: string;
  readonly position: number;
  /** Records after its position. */
  readonly lag: number;
}

/** The consumers of these logs, as far as the logs exist and a node answers. */
export async function consumptionOf(visit: Visit, logs: readonly string[]): Promise<readonly Consumption[]> {
  try {
    return (await Promise.all(logs.map((log) => consumersOf(visit, log)))).flat();
  } catch (error) {
    // The metrics of the members say more about what is wrong.
    if (error instanceof Problem) return [];
    throw error;
  }
}

async function consumersOf(visit: Visit, log: string): Promise<readonly Consumption[]> {
  const page = { prefix: CONSUMER_PREFIX, after: null, limit: consumersMax };
  const { result } = await ask(visit, { kind: "documents", name: log, ...page }, here);
  if (result.kind !== "documents" || result.documents.length === 0) return [];
  // Asked for later, so that it is not before the positions.
  const { result: after } = await ask(visit, { kind: "ends", names: [log] }, here);
  const tail = after.ends[0]?.tail ?? 0;
  return result.documents.map((document) => {
    const { position } = consumerIn(document);
    const consumer = document.key.slice(CONSUMER_PREFIX.length);
    return { log, consumer, position, lag: Math.max(0, tail - position) };
  });
}

const gauge = (
  name: string,
  help: string,
  of: (consumption: Consumption) => number,
): Metric<Consumption> => ({
  name: `timberline_consumer_${name}`,
  type: "gauge",
  help,
  of: (consumption) => [{ value: of(consumption) }],
});

export const consumerMetrics: readonly Metric<Consumption>[] = [
  gauge("position", "The next record that the consumer wants.", ({ position }) => position),
  gauge("lag_records", "Records of the log that the consumer has not processed.", ({ lag }) => lag),
];

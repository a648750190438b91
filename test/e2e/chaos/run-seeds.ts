import { type Run, runSeed } from "./run-seed.ts";
import { ChaosCluster } from "./world/chaos-cluster.ts";

type Options = NonNullable<ConstructorParameters<typeof ChaosCluster>[0]>;

/**
 * Runs seeds one after the other on one cluster. With splits each seed gets a new cluster, because shards
 * never join again.
 */
export async function* runSeeds(
  seeds: Iterable<number>,
  batches: number,
  options: Options = {},
): AsyncGenerator<Run> {
  if (options.splits) for (const seed of seeds) yield* runOnCluster([seed], batches, options);
  else yield* runOnCluster(seeds, batches, options);
}

/** Half of the seeds have distant regions: four in a row, because each change restarts the cluster. */
const isDistant = (seed: number): boolean => seed % 8 >= 4;

async function* runOnCluster(
  seeds: Iterable<number>,
  batches: number,
  options: Options,
): AsyncGenerator<Run> {
  const cluster = new ChaosCluster(options);
  try {
    for (const seed of seeds) {
      await cluster.runAs(isDistant(seed));
      yield await runSeed(seed, batches, cluster);
    }
  } finally {
    await cluster.stop();
    cluster.remove();
  }
}

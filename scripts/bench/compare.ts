import { spawnSync } from "node:child_process";
import { join } from "node:path";
import type { Contender, Server, Work } from "./contender.ts";
import { type ContenderName, contenders } from "./contenders.ts";
import { withDirectory } from "./directory.ts";
import { processorUs } from "./processor.ts";
import type { WorkloadName } from "./workloads.ts";

export interface CompareOptions {
  /** The directory for the storage of all contenders. */
  readonly directory: string;
  readonly contenders: readonly ContenderName[];
  readonly workloads: readonly WorkloadName[];
  readonly rounds: number;
  /** The length of a measurement. */
  readonly seconds: number;
}

/** What a contender did in a workload, in each round. */
export interface Measured {
  readonly workload: WorkloadName;
  readonly contender: ContenderName;
  readonly rounds: readonly Round[];
}

export interface Round {
  readonly recordsPerSecond: number;
  /** Of a request. */
  readonly p50Ms: number;
  readonly p99Ms: number;
  /** Processor time of the servers for a record. */
  readonly processorUs: number;
}

interface Entry extends Measured {
  readonly server: Server;
  readonly work: Work;
  readonly rounds: Round[];
}

/** Before the first round: the runtime compiles the code that runs often. */
const WARM_UP_SECONDS = 1;
/** Before each measurement: a cluster that fell asleep meanwhile wakes. */
const WAKE_SECONDS = 0.1;

/**
 * Measures all contenders in turn, round after round, so that other load on the machine affects all of them
 * equally.
 */
export async function compare(options: CompareOptions): Promise<readonly Measured[]> {
  return withDirectory(options.directory, async (directory) => {
    const servers = new Map<ContenderName, Server>();
    try {
      for (const name of options.contenders.filter(isInstalled))
        servers.set(name, await contenders[name].start(join(directory, name)));
      const entries = options.workloads.flatMap((workload) => entriesOf(workload, servers));
      await prepare(entries);
      await measure(entries, options);
      return entries.map(({ workload, contender, rounds }) => ({ workload, contender, rounds }));
    } finally {
      await Promise.all([...servers.values()].map((server) => server.stop()));
    }
  });
}

/** Says it if not. */
function isInstalled(name: ContenderName): boolean {
  const { program }: Contender = contenders[name];
  if (program === undefined || spawnSync(program.command, ["--version"]).error === undefined) return true;
  console.log(
    `${name} is left out: ${program.command} is not installed (Debian's package ${program.package}).`,
  );
  return false;
}

function entriesOf(workload: WorkloadName, servers: ReadonlyMap<ContenderName, Server>): readonly Entry[] {
  return [...servers].flatMap(([contender, server]) => {
    const work = contenders[contender].works[workload];
    return work === undefined ? [] : [{ workload, contender, server, work, rounds: [] }];
  });
}

async function prepare(entries: readonly Entry[]): Promise<void> {
  const preparations = new Map(entries.map(({ work, server }) => [work.prepare, server]));
  for (const [prepare, server] of preparations) await prepare?.(server);
}

async function measure(entries: readonly Entry[], options: CompareOptions): Promise<void> {
  console.error("Warm-up");
  for (const { work, server } of entries) await work.run(server, WARM_UP_SECONDS);
  for (let round = 1; round <= options.rounds; round += 1) {
    console.error(`Round ${round} of ${options.rounds}`);
    for (const { work, server, rounds } of entries) {
      await work.run(server, WAKE_SECONDS);
      rounds.push(await measureOnce(work, server, options.seconds));
    }
  }
}

async function measureOnce(work: Work, server: Server, seconds: number): Promise<Round> {
  const before = await processorUs(server.pids());
  const { requests, requestsPerSecond, p50Ms, p99Ms } = await work.run(server, seconds);
  const usedUs = (await processorUs(server.pids())) - before;
  return {
    recordsPerSecond: requestsPerSecond * work.records,
    p50Ms,
    p99Ms,
    processorUs: usedUs / (requests * work.records),
  };
}

import type { ShardSummary } from "../../../src/client/cluster-status.ts";
import { Timberline } from "../../../src/client/timberline.ts";
import { roundTripMs } from "../../../src/protocol/platform/round-trips.ts";
import { type ClusterOptions, withCluster } from "../../../src/tools/local/cluster.ts";
import { Distance } from "../../../src/tools/local/requests.ts";
import { reportedShards } from "../../../src/wording/members.ts";
import { withDirectory } from "../directory.ts";
import { storageDirectory } from "../machine.ts";

/** The region of node 1, which leads each shard when a measurement begins. */
export const LEADER = "wnam";

export const clientRegions = [LEADER, "enam", "weur"];

export const setups = {
  three: { title: "Three nodes", regions: clientRegions, shards: 1 },
  five: { title: "Five nodes", regions: [...clientRegions, "eeur", "apac"], shards: 1 },
  sixteen: { title: "Sixteen shards of three nodes", regions: clientRegions, shards: 16 },
};

export interface Setup {
  readonly title: string;
  readonly regions: readonly string[];
  readonly shards: number;
  /** By default: the plain Worker on new storage, without the strict runtime. */
  readonly worker?: Partial<
    Pick<
      ClusterOptions,
      "entryPoint" | "strict" | "data" | "port" | "vars" | "bindings" | "onLog" | "inspect"
    >
  >;
}

/** A cluster whose nodes are as far apart as their regions. */
export interface DistantCluster extends Setup {
  readonly url: string;
  readonly distance: Distance;
  /** The id of the workerd process. */
  pid(): number;
  /** Needs the option `inspect`. */
  inspectorUrl(): Promise<URL>;
  status(): Promise<readonly ShardSummary[]>;
  /** Lets node 1 lead all shards. */
  resetLeaders(): Promise<void>;
  split(): Promise<unknown>;
}

/** Leadership moves only at a fault, or when it is told to. The Worker's log is printed only if it `logs`. */
export function withDistantCluster<T>(
  setup: Setup,
  logs: boolean,
  use: (cluster: DistantCluster) => Promise<T>,
): Promise<T> {
  const { regions, shards, worker } = setup;
  const vars = {
    TIMBERLINE_DISTANT: "on",
    TIMBERLINE_REGIONS: regions.join(),
    TIMBERLINE_SHARDS: String(shards),
    TIMBERLINE_FOLLOW_WRITERS: "off",
    ...worker?.vars,
  };
  const onLog = worker?.onLog ?? (() => undefined);
  const output = logs ? { vars: { ...vars, TIMBERLINE_TRACE: "on" } } : { vars, onLog };
  return withDirectory(storageDirectory(false), (data) =>
    withCluster(
      { data, nodes: regions.length, port: 0, strict: false, ...worker, ...output },
      ({ url, pid, inspectorUrl }) => {
        const admin = new Timberline({ url }).cluster();
        const status = async () => reportedShards(await admin.status());
        const resetLeaders = async (): Promise<void> => {
          const others = (await status()).filter(({ leader }) => leader !== 1);
          await Promise.all(others.map(({ id }) => admin.transfer(1, { shard: id })));
        };
        return use({
          ...setup,
          url,
          pid,
          inspectorUrl,
          distance: new Distance(url),
          status,
          resetLeaders,
          split: () => admin.split(),
        });
      },
    ),
  );
}

/**
 * The shortest path of an append or a linearizable read while the region `lost` is gone: to the leader,
 * to its nearest majority, and back. Of three nodes, the leader and the follower beside the client are a
 * majority already.
 */
export function shortestMs({ regions }: Setup, client: string, lost?: string): number {
  const leaderMs = roundTripMs(client, LEADER);
  if (regions.length === 3 && client !== LEADER && client !== lost) return leaderMs;
  const answersMs = regions.filter((one) => one !== lost).map((one) => roundTripMs(LEADER, one));
  return leaderMs + (answersMs.sort((a, b) => a - b)[Math.floor(regions.length / 2)] ?? 0);
}

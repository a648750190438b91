import { type ComponentChildren, createContext } from "preact";
import { useContext, useEffect, useState } from "preact/hooks";
import type { ClusterStatus } from "../client/cluster-status.ts";
import { healthOf, lacksMajority, shardsIn } from "../client/wording/health.ts";
import { type Query, useInterval, useQuery } from "./hooks.ts";
import { useSession } from "./session.ts";
import { clockOf } from "./widgets.tsx";

/** How long a node may take to say how it is, ms. A slower node counts as silent. */
export const nodeTimeoutMs = 3_000;
/** A status counts as old if the next status is overdue by this time, ms. */
const lateMs = 5_000;

/**
 * What is known about the cluster, and whether that is still current. Every part of the dashboard uses this to show the cluster's
 * health, or that something is live.
 */
interface ClusterState extends Query<ClusterStatus> {
  /** `value` is what the nodes say now. False: it is old, or there is none. */
  readonly isCurrent: boolean;
  /** No leader confirms what a node has, in at least one shard, so there may be newer records. False if that is not known. */
  readonly isLeaderless: boolean;
  /** The id of the shard whose nodes the views show. */
  readonly shard: string;
  readonly chooseShard: (id: string) => void;
}

const StateContext = createContext<ClusterState | null>(null);

export function useClusterState(): ClusterState {
  const state = useContext(StateContext);
  if (state === null) throw new Error("Nothing above this component watches the cluster.");
  return state;
}

interface PollerProps {
  /** How often the nodes are asked, ms. Asking wakes no node. */
  readonly everyMs: number;
  readonly children: ComponentChildren;
}

export function ClusterPoller({ everyMs, children }: PollerProps) {
  const { client, offlineSince } = useSession();
  const query = useQuery(
    (signal) => client.cluster().status({ timeoutMs: nodeTimeoutMs, signal }),
    client,
    everyMs,
  );
  const { value: status, error } = query;
  const [isOld, setOld] = useState(false);
  const [shard, chooseShard] = useState("0");
  const intervalMs = useInterval(everyMs);
  useEffect(() => {
    setOld(false);
    const timer = setTimeout(() => setOld(true), intervalMs + lateMs);
    return () => clearTimeout(timer);
  }, [status, intervalMs]);
  const isCurrent = status !== undefined && error === undefined && offlineSince === null && !isOld;
  const isLeaderless =
    isCurrent && (shardsIn(status).some(({ leader }) => leader === null) || lacksMajority(status));
  return (
    <StateContext.Provider value={{ ...query, isCurrent, isLeaderless, shard, chooseShard }}>
      {children}
    </StateContext.Provider>
  );
}

/** Chooses the shard whose nodes the views show, if the cluster has several. */
export function ShardChoice() {
  const { value: status, shard, chooseShard } = useClusterState();
  if (status?.shards === undefined) return null;
  return (
    <select
      aria-label="Shard"
      value={shard}
      onChange={({ currentTarget }) => chooseShard(currentTarget.value)}
    >
      {status.shards.map(({ id }) => (
        <option key={id} value={id}>
          Shard {id}
        </option>
      ))}
    </select>
  );
}

interface HealthBannerProps {
  /** Elections of the last minute in the chosen shard, if the view counts them. With this, the verdict is shown even if all is well. */
  readonly elections?: number;
}

/** How the cluster is, and what to do. It says nothing that may no longer be true. */
export function HealthBanner({ elections }: HealthBannerProps) {
  const { offlineSince } = useSession();
  const { value: status, isCurrent, isLeaderless, shard } = useClusterState();
  if (offlineSince !== null)
    return (
      <p role="alert" class="notice bad">
        The API has not answered since {clockOf(offlineSince)}. What you see is older.
      </p>
    );
  if (!isCurrent || status === undefined) return null;
  const { level, text } = healthOf(status.shards ? { ...status, shard } : status, elections);
  if (elections === undefined && level !== "down") return null;
  const parts = text.split("`");
  return (
    <p role="status" class={`notice ${{ well: "", warning: "warning", down: "bad" }[level]}`}>
      {parts.map((part, at) => (at % 2 === 0 ? part : <code key={part}>{part}</code>))}
      {elections === undefined && isLeaderless && " What you see here may not be the newest."}{" "}
      {level !== "well" && <a href="#/incidents">What to do</a>}
    </p>
  );
}

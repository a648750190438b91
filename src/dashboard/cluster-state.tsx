/**
 * Polls the cluster's status once for all views, and shows its health. A stale status is never presented as
 * current: when polls fail or stall, the badge stops saying "Healthy".
 */
import { type ComponentChildren, createContext } from "preact";
import { useContext, useEffect, useState } from "preact/hooks";
import type { ClusterStatus } from "../client/cluster-status.ts";
import { isProblem } from "../client/errors.ts";
import { handlerIssues } from "../wording/handlers.ts";
import { down, type Health, healthOf, lacksMajority, shardsIn, warning, well } from "../wording/health.ts";
import { count } from "../wording/text.ts";
import { withElections } from "./cluster/changes.ts";
import { type LagSample, useLagHistory } from "./handlers/lag.tsx";
import { historyHook, type QueryState, useInterval, useQuery } from "./hooks.ts";
import { handlerHref, messageOf, url, useSession } from "./session.ts";
import { clockOf } from "./widgets.tsx";

/** How long a node has to report its status before it counts as unreachable. */
export const NODE_TIMEOUT_MS = 3_000;
/** A status becomes stale once the next one is overdue by this long. */
const LATE_MS = 5_000;

/**
 * What is known about the cluster, and whether that is still current. Every part of the dashboard uses this
 * to show the cluster's health, or that something is live.
 */
interface ClusterState extends QueryState<ClusterStatus> {
  /** Whether `value` is up to date. False if it is stale or missing. */
  readonly isCurrent: boolean;
  /** Whether some shard is known to have no leader, in which case the records shown may not be the newest. */
  readonly isLeaderless: boolean;
  /** The overall health, or null while it is unknown. */
  readonly health: Health | null;
  /** The health of the nodes alone, ignoring handlers. */
  readonly nodeHealth: Health | null;
  /** The recent lag of the handlers, which is collected whichever view is open. */
  readonly lags: readonly LagSample[];
  /** The token is only for some logs, so it isn't allowed to read the status. */
  readonly isForbidden: boolean;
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

const useElections = historyHook(withElections);

interface PollerProps {
  /** The polling interval, or undefined to fetch only once. Polling does not wake a sleeping cluster. */
  readonly everyMs: number | undefined;
  readonly children: ComponentChildren;
}

export function ClusterPoller({ everyMs, children }: PollerProps) {
  const { client, offlineSince } = useSession();
  const query = useQuery(
    (signal) => client.cluster().status({ timeoutMs: NODE_TIMEOUT_MS, signal }),
    client,
    everyMs,
  );
  const { value: status, error } = query;
  const isForbidden = isProblem(error, "forbidden");
  const readiness = useQuery(
    async (signal) => (isForbidden ? readinessOf(signal) : null),
    isForbidden,
    isForbidden ? everyMs : undefined,
  );
  const [isOld, setOld] = useState(false);
  const [shard, chooseShard] = useState("0");
  const intervalMs = useInterval(everyMs ?? 0);
  useEffect(() => {
    setOld(false);
    const timer = setTimeout(() => setOld(true), intervalMs + LATE_MS);
    return () => clearTimeout(timer);
  }, [status, readiness.value, intervalMs]);
  const isCurrent = status !== undefined && error === undefined && offlineSince === null && !isOld;
  const isLeaderless =
    isCurrent && (shardsIn(status).some(({ leader }) => leader === null) || lacksMajority(status));
  const elections = useElections(status?.shards?.find(({ id }) => id === shard) ?? status, shard);
  const lags = useLagHistory(status, "");
  const verdict = (handlers: ClusterStatus["handlers"] = []): Health | null => {
    if (offlineSince !== null)
      return down(`The API has not answered since ${clockOf(offlineSince)}. This page may be out of date.`);
    if (isForbidden) return isOld ? null : (readiness.value ?? null);
    if (error !== undefined) return warning(`The status is not known. ${messageOf(error)}`);
    if (!isCurrent) return null;
    return healthOf({ ...status, handlers, ...(status.shards && { shard }) }, elections.length);
  };
  return (
    <StateContext.Provider
      value={{
        ...query,
        isCurrent,
        isLeaderless,
        isForbidden,
        health: verdict(status?.handlers),
        nodeHealth: verdict(),
        lags,
        shard,
        chooseShard,
      }}
    >
      {children}
    </StateContext.Provider>
  );
}

/** Health according to `/readyz`, for tokens that can't read the status. It does not wake the cluster. */
async function readinessOf(signal: AbortSignal): Promise<Health> {
  const response = await fetch(new URL("readyz", url), { signal }).catch(() => null);
  return response?.ok
    ? well("The cluster has a leader. This token doesn't allow a detailed health check.")
    : down("The cluster is not ready for appends. What you see here may be out of date.");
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

/** The class that gives each level of health its colour. */
export const tones = { well: "well", warning: "warning", down: "bad" } as const;

/** The health in a word or two, shown in the header of every view. */
export function HealthBadge() {
  const { health, nodeHealth, isForbidden } = useClusterState();
  const view = health?.level === nodeHealth?.level ? "#/cluster" : "#/handlers";
  const words = { well: isForbidden ? "Serving" : "Healthy", warning: "Needs attention", down: "Down" };
  return (
    <a
      class={`badge ${health ? tones[health.level] : ""}`}
      href={isForbidden ? "#/incidents" : view}
      title={health?.text}
    >
      {health ? words[health.level] : "Checking …"}
    </a>
  );
}

/** Renders the parts of a text that are in backticks as code. */
export const withCode = (text: string) =>
  text.split("`").map((part, at) => (at % 2 === 0 ? part : <code key={part}>{part}</code>));

/** Explains what is wrong and what to do. Hidden while the cluster is healthy. */
export function HealthBanner() {
  const { health, nodeHealth, isLeaderless } = useClusterState();
  if (health === null || health.level === "well") return null;
  return (
    <p role={health.level === "down" ? "alert" : "status"} class={`banner ${tones[health.level]}`}>
      {nodeHealth?.level === health.level && withCode(nodeHealth.text)}
      {health.level === "warning" && <HandlerWarning />}
      {isLeaderless && " What you see here may be out of date."} <a href="#/incidents">What to do</a>
    </p>
  );
}

/** The most severe handler warning, with a link to that handler. */
function HandlerWarning() {
  const { value: status, isCurrent } = useClusterState();
  const [worst, ...others] = handlerIssues(status?.handlers ?? []);
  if (worst === undefined || !isCurrent) return null;
  return (
    <>
      {" "}
      The handler <a href={handlerHref(worst.name)}>{worst.name}</a> {worst.text}.
      {others.length > 0 && (
        <>
          {" "}
          Also check <a href="#/handlers">{count(others.length, "other handler")}</a>.
        </>
      )}
    </>
  );
}

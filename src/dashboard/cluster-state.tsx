/**
 * Polls the cluster's status once for all views, and shows its health. A stale status is never presented as
 * current: when polls fail or stall, the badge stops saying "Healthy".
 */
import { type ComponentChildren, createContext } from "preact";
import { useContext, useEffect, useState } from "preact/hooks";
import type { ClusterStatus } from "../client/cluster-status.ts";
import { isProblem } from "../client/errors.ts";
import type { ClusterVerdict } from "../client/verdict.ts";
import {
  downHealth,
  type Health,
  healthOf,
  toleranceLines,
  verdictLines,
  warningHealth,
  wellHealth,
} from "../wording/health.ts";
import { lacksMajority, reportedShards } from "../wording/members.ts";
import { type LagSample, useLagHistory } from "./handlers/lag.tsx";
import { type QueryState, useInterval, useQuery } from "./hooks.ts";
import { apiUrl, errorMessage, handlerHref, useSession } from "./session.ts";
import { formatTimeOfDay } from "./widgets.tsx";

/** How long a node has to report its status before it counts as unreachable. */
export const NODE_TIMEOUT_MS = 5_000;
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
    isCurrent && (reportedShards(status).some(({ leader }) => leader === null) || lacksMajority(status));
  const lags = useLagHistory(status, "");
  const currentHealth = (): Health | null => {
    if (offlineSince !== null)
      return downHealth(
        `The API has not answered since ${formatTimeOfDay(offlineSince)}. This page may be out of date.`,
      );
    if (isForbidden) return isOld ? null : (readiness.value ?? null);
    if (error !== undefined) return warningHealth(`The status is not known. ${errorMessage(error)}`);
    if (!isCurrent) return null;
    return healthOf(status);
  };
  return (
    <StateContext.Provider
      value={{
        ...query,
        isCurrent,
        isLeaderless,
        isForbidden,
        health: currentHealth(),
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
  const response = await fetch(new URL("readyz", apiUrl), { signal }).catch(() => null);
  return response?.ok
    ? wellHealth("The cluster takes appends. This token doesn't allow a detailed health check.")
    : downHealth("The cluster is not ready for appends. What you see here may be out of date.");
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
export const healthClasses = { well: "well", warning: "warning", down: "bad" } as const;

/** The health in a word or two, shown in the header of every view. */
export function HealthBadge() {
  const { value: status, health, isForbidden } = useClusterState();
  const view = status?.verdicts[0]?.handler === undefined ? "#/cluster" : "#/handlers";
  const words = { well: isForbidden ? "Serving" : "Healthy", warning: "Needs attention", down: "Down" };
  return (
    <a
      class={`badge ${health ? healthClasses[health.level] : ""}`}
      href={isForbidden ? "#/incidents" : view}
      title={health?.text}
    >
      {health ? words[health.level] : "Checking …"}
    </a>
  );
}

/** Renders the parts of a text that are in backticks as code. */
export const renderBackticks = (text: string) =>
  text.split("`").map((part, at) => (at % 2 === 0 ? part : <code key={part}>{part}</code>));

/** More verdicts than this are folded away, so that they leave room for the view. */
const LINES_MAX = 3;

/** Explains what is wrong and what to do. Hidden while the cluster is healthy. */
export function HealthBanner() {
  const { value: status, health, isCurrent, isLeaderless } = useClusterState();
  if (health === null || health.level === "well") return null;
  const shown = isCurrent ? status : undefined;
  const lines = (shown ? verdictLines(shown) : []).map((one) => (
    <VerdictLine key={keyOf(one)} verdict={one} />
  ));
  return (
    <div role={health.level === "down" ? "alert" : "status"} class={`banner ${healthClasses[health.level]}`}>
      {lines.length === 0 && (
        <p>
          {health.text} <a href="#/incidents">What to do</a>
        </p>
      )}
      {lines.slice(0, LINES_MAX)}
      {lines.length > LINES_MAX && (
        <details>
          <summary>{lines.length - LINES_MAX} more</summary>
          {lines.slice(LINES_MAX)}
        </details>
      )}
      {shown && toleranceLines(shown).map((text) => <p key={text}>{text}</p>)}
      {isLeaderless && <p>What you see here may be out of date.</p>}
    </div>
  );
}

const keyOf = ({ kind, shard, nodes, handler, reason }: ClusterVerdict): string =>
  [kind, shard, nodes, handler, reason].join();

/** A handler's own view has the details and the buttons, so a link to it stands in for the advice. */
function VerdictLine({ verdict: { text, advice, handler, runbook } }: { readonly verdict: ClusterVerdict }) {
  const [before, ...after] = text.split(`handler ${handler} `);
  return (
    <p>
      {handler === undefined ? (
        <>
          {text} {renderBackticks(advice)}
        </>
      ) : (
        <>
          {before}handler <a href={handlerHref(handler)}>{handler}</a> {after.join("")}
        </>
      )}{" "}
      <a href={`#/incidents/${runbook}`}>What to do</a>
    </p>
  );
}

/**
 * The dashboard's client, and what it knows about its token and its connection. Permissions are only used to
 * hide buttons: the server enforces them.
 */
import { createContext } from "preact";
import { useContext, useEffect, useMemo, useState } from "preact/hooks";
import { isProblem, TimberlineError } from "../client/errors.ts";
import { type LogsPage, Timberline } from "../client/timberline.ts";
import { signedPermissions } from "../wording/settings.ts";

/** The address of the API. The dashboard is part of it, with its files at `dashboard/`. */
export const apiUrl = new URL("..", import.meta.url);

/** Whether the cluster runs on a developer's machine. Only then can its nodes be crashed. */
export const isLocalCluster = document.documentElement.dataset.local === "true";

/** The client of the dashboard, and what its token allows. */
export interface Access {
  readonly client: Timberline;
  /** The caller's prefix. Empty if it covers all logs, or is not known yet. */
  readonly prefix: string;
  /**
   * Whether the token allows an action on a log, or on the cluster if `log` is omitted. While that is not
   * known, everything is offered: an operator needs the buttons most when the cluster does not answer.
   */
  readonly allows: (action: "append" | "create" | "consume" | "close" | "admin", log?: string) => boolean;
}

interface DashboardSession extends Access {
  /** For the requests that the client has no method for. */
  readonly token: string | null;
  /** Whether the user has been active recently. */
  readonly isUserActive: boolean;
  /** When the API became unreachable, in milliseconds since the epoch. Null while it is reachable. */
  readonly offlineSince: number | null;
}

export const DashboardSession = createContext<DashboardSession | null>(null);

export function useSession(): DashboardSession {
  const session = useContext(DashboardSession);
  if (session === null) throw new Error("There is no session above this component.");
  return session;
}

/** Callbacks for the outcome of each request. */
interface Listener {
  /** Why the token, or its absence, was refused. */
  readonly onRefused: (reason: string) => void;
  /** Whether the API answers. */
  readonly onContact: (isAnswering: boolean) => void;
}

/** Connects to this API, with a token or without. */
export function useAccess(token: string | null, listener: Listener): Access {
  const client = useMemo(() => connect(token, listener), [token]);
  const [listed, setListed] = useState<LogsPage | null>(null);
  const signed = signedPermissions(token ?? "");
  useEffect(() => {
    // Only the server knows what a site's own login, or a provider's token, allows.
    if (signed !== null) return;
    const stop = new AbortController();
    client.logsPage({ limit: 1, signal: stop.signal }).then(setListed, () => undefined);
    return () => {
      stop.abort();
      setListed(null);
    };
  }, [client]);
  const { actions = ["append", "admin"], prefix = "" } = signed ?? listed ?? {};
  // Of these actions, `admin` includes all but `append`.
  const has = (action: string) =>
    actions.some((one) => one === action || (one === "admin" && action !== "append"));
  return { client, prefix, allows: (action, log = "") => has(action) && log.startsWith(prefix) };
}

function connect(token: string | null, { onRefused, onContact }: Listener): Timberline {
  let answeredAt = 0;
  return new Timberline({
    url: apiUrl,
    token: token ?? undefined,
    onAttempt({ status, error, durationMs }) {
      const now = performance.now();
      // A proxy may answer in place of the API.
      const isAnswered = status !== null && !isProblem(error, "unexpected-answer");
      if (isAnswered) answeredAt = now;
      // A slow request may fail after newer ones have succeeded, and that must not mark the API as offline.
      // So a failure only counts if nothing has been answered since its request began.
      if (isAnswered || (!wasAborted(error) && answeredAt < now - durationMs)) onContact(isAnswered);
      if (status === 401) onRefused(errorMessage(error));
    },
  });
}

/** The dashboard aborts a request when its answer is no longer wanted. */
const wasAborted = (error: unknown): boolean =>
  error instanceof Error && Object(error.cause).name === "AbortError";

/** What went wrong, in the server's words if it has answered. */
export function errorMessage(error: unknown): string {
  if (error instanceof TimberlineError) return error.problem.detail;
  return error instanceof Error ? error.message : String(error);
}

/** The address of a log, or of a folder if the name ends with a slash. */
export const logHref = (name: string): string => `#/logs/${encodeURI(name)}`;

/** The URL of a record. Log names can't contain a question mark, so it is safe as a separator. */
export const recordHref = (log: string, seq: number): string => `${logHref(log)}?record=${seq}`;

export const handlerHref = (name: string): string => `#/handlers/${name}`;

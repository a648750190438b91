import { createContext } from "preact";
import { useContext } from "preact/hooks";
import { isProblem, TimberlineError } from "../client/errors.ts";
import { Timberline } from "../client/timberline.ts";
import { signedPermissions } from "../client/wording/settings.ts";

/** The address of the API. The dashboard is part of it, with its files at `dashboard/`. */
export const url = new URL("..", import.meta.url);

/** The client of the dashboard, and what its token allows. */
export interface Access {
  readonly client: Timberline;
  /** The prefix of the token. Empty if it is for all logs, or if only the server knows. */
  readonly prefix: string;
  /**
   * Whether the token allows an action on a log, or on the cluster if no log is given. True if only the
   * server knows.
   */
  readonly allows: (action: "append" | "admin", log?: string) => boolean;
}

interface DashboardSession extends Access {
  /** Somebody has used the dashboard lately. */
  readonly isUserActive: boolean;
  /** Since when the API has not answered, ms since the epoch; null: it answers. */
  readonly offlineSince: number | null;
}

export const DashboardSession = createContext<DashboardSession | null>(null);

export function useSession(): DashboardSession {
  const session = useContext(DashboardSession);
  if (session === null) throw new Error("There is no session above this component.");
  return session;
}

/** What a session hears about its own requests. */
interface Listener {
  /** Why the token, or its absence, was refused. */
  readonly onRefused: (reason: string) => void;
  /** Whether the API answers. */
  readonly onContact: (isAnswering: boolean) => void;
}

/** Connects to this API, with a token or without. */
export function signIn(token: string | null, { onRefused, onContact }: Listener): Access {
  let answeredAt = 0;
  const client = new Timberline({
    url,
    token: token ?? undefined,
    onAttempt({ status, error, durationMs }) {
      const now = performance.now();
      // A proxy may answer in place of the API.
      const isAnswered = status !== null && !isProblem(error, "unexpected-answer");
      if (isAnswered) answeredAt = now;
      // A failure counts only if no answer has come since its request began.
      if (isAnswered || (!wasAborted(error) && answeredAt < now - durationMs)) onContact(isAnswered);
      if (status === 401) onRefused(messageOf(error));
    },
  });
  const { actions = ["append", "admin"], prefix = "" } = signedPermissions(token ?? "") ?? {};
  return { client, prefix, allows: (action, log = "") => actions.includes(action) && log.startsWith(prefix) };
}

/** The dashboard aborts a request when its answer is no longer wanted. */
const wasAborted = (error: unknown): boolean =>
  error instanceof Error && Object(error.cause).name === "AbortError";

/** What went wrong, in the server's words if it has answered. */
export function messageOf(error: unknown): string {
  if (error instanceof TimberlineError) return error.problem.detail;
  return error instanceof Error ? error.message : String(error);
}

/** The address of a log, or of a folder if the name ends with a slash. */
export const logHref = (name: string): string => `#/logs/${encodeURI(name)}`;

/** The address of a record. The name of a log has no question mark. */
export const recordHref = (log: string, seq: number): string => `${logHref(log)}?record=${seq}`;

export const handlerHref = (name: string): string => `#/handlers/${name}`;

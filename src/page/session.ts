import { type ComponentType, createContext } from "preact";
import { useContext, useEffect, useState } from "preact/hooks";
import { isProblem, TimberlineError } from "../client/errors.ts";
import { Timberline } from "../client/timberline.ts";
import { signedPermissions } from "../wording/settings.ts";

/** The address of the API. The page is part of it, with its files at `page/`. */
export const url = new URL("..", import.meta.url);

const storageKey = "timberline.token";

/** The token that was kept for this tab; null: none. */
export const keptToken = (): string | null => sessionStorage.getItem(storageKey);

/** Keeps a token until the tab is closed; null forgets it. */
export function keepToken(token: string | null): void {
  if (token === null) sessionStorage.removeItem(storageKey);
  else sessionStorage.setItem(storageKey, token);
}

/** What a session hears about its own requests. */
interface Listener {
  /** Why the token, or its absence, was refused. */
  readonly onRefused: (reason: string) => void;
  /** Whether the API answers. */
  readonly onContact: (isAnswering: boolean) => void;
}

/** A client of one cluster of this API, with a token or without. */
export function connect(
  cluster: string,
  token: string | null,
  { onRefused, onContact }: Listener,
): Timberline {
  let answeredAt = 0;
  return new Timberline({
    ...{ url, cluster },
    ...(token === null ? {} : { token }),
    onAttempt({ url, status, error, durationMs }) {
      const now = performance.now();
      // A proxy may answer in place of the API.
      const isAnswered = status !== null && !isProblem(error, "unexpected-answer");
      if (isAnswered) answeredAt = now;
      // A failure counts only if no answer has come since its request began.
      if (isAnswered || (!wasAborted(error) && answeredAt < now - durationMs)) onContact(isAnswered);
      if (status === 401) onRefused(messageOf(error));
      // The first view is the cluster. A token for only some logs may not read it, so such users begin with their logs.
      if (status === 403 && /\/clusters\/[^/]+$/.test(new URL(url).pathname) && location.hash === "")
        location.replace("#/logs");
    },
  });
}

/** The page aborts a request when its answer is no longer wanted. */
const wasAborted = (error: unknown): boolean =>
  error instanceof Error && Object(error.cause).name === "AbortError";

interface Session {
  readonly client: Timberline;
  readonly token: string | null;
}

const Session = createContext<Session | null>(null);

export const SessionProvider = Session.Provider;

function useSession(): Session {
  const session = useContext(Session);
  if (session === null) throw new Error("There is no session above this component.");
  return session;
}

/** The client of the page. */
export const useTimberline = (): Timberline => useSession().client;

/** Whether the token allows an action on a log, or on the cluster if no log is given. True if only the server knows. */
export function useAllows(): (action: "append" | "admin", log?: string) => boolean {
  const permissions = signedPermissions(useSession().token ?? "");
  return (action, log = "") =>
    permissions === null || (permissions.actions.includes(action) && log.startsWith(permissions.prefix));
}

/** The prefix of the token. Empty if it is for all logs, or if only the server knows. */
export const usePrefix = (): string => signedPermissions(useSession().token ?? "")?.prefix ?? "";

/** What went wrong, in the server's words if it has answered. */
export function messageOf(error: unknown): string {
  if (error instanceof TimberlineError) return error.problem.detail;
  return error instanceof Error ? error.message : String(error);
}

/** The parts of the address within the page: `["logs", "a/b"]` for `#/logs/a%2Fb`. */
export function useAddress(): readonly string[] {
  const [hash, setHash] = useState(location.hash);
  useEffect(() => {
    const follow = (): void => setHash(location.hash);
    addEventListener("hashchange", follow);
    return () => removeEventListener("hashchange", follow);
  }, []);
  return hash.replace(/^#\/?/, "").split("/").map(decoded);
}

/** Decodes a part of the address, which a person may have typed wrongly. */
function decoded(part: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    return part;
  }
}

/** The address of a log. Its name may contain anything. */
export const logAddress = (name: string): string => `#/logs/${encodeURIComponent(name)}`;

export interface ViewProps {
  /** What follows the view's own part of the address: `orders` in `#/logs/orders`; `""`: nothing. */
  readonly rest: string;
}

/** A part of the page, at `#/NAME`. Its script is loaded when it is first shown. */
export interface View {
  readonly name: string;
  readonly title: string;
  /** The view asks the cluster for nothing, so it also works without a token. */
  readonly isPublic?: true;
  /** The view is not in the navigation: other views link to it. */
  readonly isAside?: true;
  readonly load: () => Promise<ComponentType<ViewProps>>;
}

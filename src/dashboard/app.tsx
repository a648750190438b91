/** The dashboard's shell: navigation, routing by URL fragment, and sign-in. */
import type { ComponentType } from "preact";
import { useEffect, useState } from "preact/hooks";
import { ClusterView } from "./cluster/cluster-view.tsx";
import { ClusterPoller, HealthBadge, HealthBanner, useClusterState } from "./cluster-state.tsx";
import { HandlersView } from "./handlers/handlers.tsx";
import { useQuery, useRoute, useUserActivity } from "./hooks.ts";
import { Incidents } from "./incidents/incidents.tsx";
import { statusPollMs } from "./intervals.ts";
import { LogsView } from "./logs/logs.tsx";
import { Rates } from "./rates/rates.tsx";
import { DashboardSession, isLocalCluster, useAccess, useSession } from "./session.ts";
import { Tenants } from "./tenants.tsx";
import { CheckField, DialogHost, Field, submitHandler } from "./widgets.tsx";

/** A part of the dashboard, at `#/NAME`. */
interface View {
  readonly name: string;
  readonly title: string;
  /** Hides the view from tokens that are restricted to a prefix. */
  readonly needsAllLogs?: true;
  /** `rest` is the path after the view's name, such as `orders` in `#/logs/orders`. It may be empty. */
  readonly Content: ComponentType<{ readonly rest: string }>;
}

/** The views about data, in the order of the navigation. The first one is the default. */
const dataViews: readonly [View, ...View[]] = [
  { name: "logs", title: "Logs", Content: LogsView },
  { name: "handlers", title: "Handlers", Content: HandlersView, needsAllLogs: true },
  { name: "tenants", title: "Tenants", Content: Tenants },
];

const nodes: View = { name: "cluster", title: "Nodes", Content: ClusterView, needsAllLogs: true };

/** The views under "Cluster". */
const clusterViews: readonly View[] = [nodes, { name: "rates", title: "Rates", Content: Rates }];

/**
 * The incident guide is linked from other views instead of the navigation. It sends no requests, so it works
 * without a token.
 */
const guide: View = { name: "incidents", title: "Incidents", Content: Incidents };

/** Where a token is kept until the tab is closed. */
const TOKEN_KEY = "timberline.token";

/** The navigation, and below it one view or the form that asks for a token. */
export function App() {
  const [name = "", ...rest] = useRoute();
  const view = [...dataViews, ...clusterViews, guide].find((one) => one.name === name) ?? dataViews[0];
  const isUserActive = useUserActivity();
  const [token, setToken] = useState(sessionStorage.getItem(TOKEN_KEY));
  const [refusal, setRefusal] = useState<string | null>(null);
  const [offlineSince, setOfflineSince] = useState<number | null>(null);
  const onContact = (isAnswering: boolean): void =>
    setOfflineSince((since) => (isAnswering ? null : (since ?? Date.now())));
  const access = useAccess(token, { onRefused: setRefusal, onContact });
  useEffect(() => {
    document.title = `${view.title} · Timberline`;
  }, [view]);

  const forget = (): void => {
    sessionStorage.removeItem(TOKEN_KEY);
    setToken(null);
  };
  const enter = (entered: string, isKept: boolean): void => {
    if (isKept) sessionStorage.setItem(TOKEN_KEY, entered);
    else sessionStorage.removeItem(TOKEN_KEY);
    setToken(entered);
    setRefusal(null);
  };
  const pollMs = view === nodes ? statusPollMs.nodes : statusPollMs.others;
  const isInCluster = clusterViews.includes(view);
  return (
    <DashboardSession.Provider value={{ ...access, token, isUserActive, offlineSince }}>
      {/* The key restarts the views with each new client, so nothing continues with an old token. */}
      <ClusterPoller key={token} everyMs={refusal === null ? pollMs : undefined}>
        <header class="frame">
          <a class="brand" href="#/">
            Timberline
          </a>
          <Tabs
            label="Views"
            views={[...dataViews, { ...nodes, title: "Cluster" }]}
            current={isInCluster ? nodes : view}
          />
          {token !== null && (
            <button type="button" class="quiet" onClick={forget}>
              Forget token
            </button>
          )}
          {refusal === null && <HealthBadge />}
        </header>
        {refusal === null && <HealthBanner />}
        <main>
          {refusal === null || view === guide ? (
            // The key resets the view on navigation, which also closes any open dialog.
            <DialogHost key={[view.name, ...rest].join("/")}>
              {!isUserActive && (
                <p class="notice">
                  This page now updates once a minute, to save requests. Move the pointer or press a key to
                  speed it up.
                </p>
              )}
              {isInCluster && <Tabs label="Cluster" views={clusterViews} current={view} />}
              {isLocalCluster && name === "" ? <LocalStart /> : <view.Content rest={rest.join("/")} />}
            </DialogHost>
          ) : (
            <TokenForm reason={refusal} hadToken={token !== null} onEnter={enter} />
          )}
        </main>
      </ClusterPoller>
    </DashboardSession.Provider>
  );
}

/**
 * The first view of a local cluster. Without logs there is nothing to list, so an administrator gets the map.
 * That changes the address, so the map stays when the first record arrives, and after a reload.
 */
function LocalStart() {
  const { client } = useSession();
  const { value, error } = useQuery(
    // A local read is answered even if there is no leader.
    (signal) => client.logsPage({ limit: 1, consistency: "local", signal }),
    client,
  );
  const showsMap = value?.logs.length === 0 && value.prefix === "" && value.actions.includes("admin");
  useEffect(() => {
    if (showsMap) location.replace(`#/${nodes.name}`);
  }, [showsMap]);
  return showsMap || (value ?? error) === undefined ? null : <LogsView rest="" />;
}

/** Links to those of the views that the token may see. */
function Tabs({ label, views, current }: { label: string; views: readonly View[]; current: View }) {
  const { isForbidden } = useClusterState();
  const allowed = views.filter(({ needsAllLogs }) => !(isForbidden && needsAllLogs));
  return (
    <nav class="tabs" aria-label={label}>
      {allowed.map(({ name, title }) => (
        <a key={name} href={`#/${name}`} aria-current={name === current.name ? "page" : undefined}>
          {title}
        </a>
      ))}
    </nav>
  );
}

interface TokenFormProps {
  /** Why the server refused the last request. */
  readonly reason: string;
  readonly hadToken: boolean;
  readonly onEnter: (token: string, isKept: boolean) => void;
}

/** Asks for a token, if authorization is on. */
function TokenForm({ reason, hadToken, onEnter }: TokenFormProps) {
  const submit = submitHandler(({ token = "", keep }) => onEnter(token.trim(), keep !== undefined));
  return (
    <form class="card stack token" onSubmit={submit}>
      <h1>{hadToken ? "This token does not work" : "This cluster requires a token"}</h1>
      <p>{reason}</p>
      <Field label="Token" name="token" type="password" required spellcheck={false} autofocus />
      <CheckField label="Keep it until this tab is closed" type="checkbox" name="keep" />
      <button type="submit" class="primary">
        Continue
      </button>
    </form>
  );
}

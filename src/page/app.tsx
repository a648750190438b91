import type { ComponentType, TargetedSubmitEvent } from "preact";
import { useEffect, useMemo, useState } from "preact/hooks";
import { ClusterWatch, Verdict } from "./cluster-now.tsx";
import { useAnswer, useAttended } from "./hooks.ts";
import { watchMs } from "./paces.ts";
import {
  connect,
  keepToken,
  keptToken,
  SessionProvider,
  useAddress,
  useTimberline,
  type View,
  type ViewProps,
} from "./session.ts";
import { DialogHost } from "./widgets.tsx";

/** The frame: the navigation, and below it one view or the form that asks for a token. */
export function App() {
  const [name = "", ...rest] = useAddress();
  const view = views.find((candidate) => candidate.name === name) ?? views[0];
  const isAttended = useAttended();
  const [token, setToken] = useState(keptToken);
  const [refusal, setRefusal] = useState<string | null>(null);
  const [cluster, setCluster] = useState(clusterInAddress);
  const [silentSince, setSilentSince] = useState<number | null>(null);
  const session = useMemo(() => {
    const onContact = (isAnswering: boolean): void =>
      setSilentSince((since) => (isAnswering ? null : (since ?? Date.now())));
    return { token, client: connect(cluster, token, { onRefused: setRefusal, onContact }) };
  }, [cluster, token]);
  useEffect(() => {
    document.title = `${view.title} · Timberline`;
  }, [view]);

  const enter = (entered: string, isKept: boolean): void => {
    keepToken(isKept ? entered : null);
    setToken(entered);
    setRefusal(null);
  };
  const forget = (): void => {
    keepToken(null);
    setToken(null);
  };
  const shown = <LoadedView key={view.name} view={view} rest={rest.join("/")} />;
  const showsNodes = view === views[0];
  return (
    <SessionProvider value={session}>
      <header class="frame">
        <a class="brand" href="#/">
          Timberline
        </a>
        <nav aria-label="Views">
          {views
            .filter(({ isAside }) => !isAside)
            .map(({ name, title }) => (
              <a key={name} href={`#/${name}`} aria-current={name === view.name ? "page" : undefined}>
                {title}
              </a>
            ))}
        </nav>
        {refusal === null && <ClusterChoice chosen={cluster} onChoose={setCluster} />}
        {token !== null && (
          <button type="button" class="quiet" onClick={forget}>
            Forget token
          </button>
        )}
      </header>
      <main>
        {view.isPublic ? (
          shown
        ) : refusal === null ? (
          // The key restarts the views with each new client, so nothing continues with an old token.
          <ClusterWatch
            key={`${cluster} ${token}`}
            silentSince={silentSince}
            everyMs={showsNodes ? watchMs.nodes : watchMs.others}
          >
            <DialogHost>
              {!isAttended && (
                <p class="notice">
                  This page now updates once a minute, to save requests. Move the pointer or press a key to
                  speed it up.
                </p>
              )}
              {!showsNodes && <Verdict />}
              {shown}
            </DialogHost>
          </ClusterWatch>
        ) : (
          <TokenForm reason={refusal} hadToken={token !== null} onEnter={enter} />
        )}
      </main>
    </SessionProvider>
  );
}

/** The cluster that the address names: `?cluster=eu`. */
const clusterInAddress = (): string => new URLSearchParams(location.search).get("cluster") ?? "main";

interface ClusterChoiceProps {
  readonly chosen: string;
  readonly onChoose: (cluster: string) => void;
}

/** Chooses the cluster that the page shows, if there are several. */
function ClusterChoice({ chosen, onChoose }: ClusterChoiceProps) {
  const client = useTimberline();
  const { value = [] } = useAnswer((signal) => client.clusters({ signal }), client);
  if (value.length < 2) return null;
  const choose = (cluster: string): void => {
    history.replaceState(null, "", `?${new URLSearchParams({ cluster })}${location.hash}`);
    onChoose(cluster);
  };
  return (
    <select aria-label="Cluster" value={chosen} onChange={({ currentTarget }) => choose(currentTarget.value)}>
      {value.map(({ name }) => (
        <option key={name}>{name}</option>
      ))}
    </select>
  );
}

/** Loads the script of a view, and then shows the view. */
function LoadedView({ view, rest }: ViewProps & { readonly view: View }) {
  const [loaded, setLoaded] = useState<{ readonly Component: ComponentType<ViewProps> } | "failed" | null>(
    null,
  );
  useEffect(() => {
    view.load().then(
      (Component) => setLoaded({ Component }),
      () => setLoaded("failed"),
    );
  }, [view]);
  if (loaded === null) return null;
  if (loaded !== "failed") return <loaded.Component rest={rest} />;
  return (
    <p role="alert" class="notice bad">
      This part of the page could not be loaded. There may be a new version:{" "}
      <button type="button" onClick={() => location.reload()}>
        Load the page again
      </button>
    </p>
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
  const submit = (event: TargetedSubmitEvent<HTMLFormElement>): void => {
    event.preventDefault();
    const form = new FormData(event.currentTarget);
    onEnter(String(form.get("token")).trim(), form.has("keep"));
  };
  return (
    <form class="card token" onSubmit={submit}>
      <h1>{hadToken ? "This token does not work" : "This cluster asks for a token"}</h1>
      <p>{reason}</p>
      <label>
        Token
        <input name="token" type="password" required autocomplete="off" spellcheck={false} autofocus />
      </label>
      <label class="check">
        <input name="keep" type="checkbox" /> Keep it until this tab is closed
      </label>
      <button type="submit" class="primary">
        Continue
      </button>
    </form>
  );
}

/** The views in the order of the navigation. The first one is the default. */
const views: readonly [View, ...View[]] = [
  {
    name: "cluster",
    title: "Cluster",
    load: async () => (await import("./cluster/cluster-view.tsx")).ClusterView,
  },
  { name: "logs", title: "Logs", load: async () => (await import("./logs/logs.tsx")).Logs },
  { name: "rates", title: "Rates", load: async () => (await import("./rates/rates.tsx")).Rates },
  { name: "tenants", title: "Tenants", load: async () => (await import("./tenants.tsx")).Tenants },
  {
    name: "incidents",
    title: "Incidents",
    isPublic: true,
    isAside: true,
    load: async () => (await import("./incidents/incidents.tsx")).Incidents,
  },
];

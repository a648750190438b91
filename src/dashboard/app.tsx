import type { ComponentType } from "preact";
import { useEffect, useMemo, useState } from "preact/hooks";
import { ClusterView } from "./cluster/cluster-view.tsx";
import { ClusterPoller, HealthBanner } from "./cluster-state.tsx";
import { useRoute, useUserActivity } from "./hooks.ts";
import { Incidents } from "./incidents/incidents.tsx";
import { statusPollMs } from "./intervals.ts";
import { Logs } from "./logs/logs.tsx";
import { Rates } from "./rates/rates.tsx";
import { connect, Session } from "./session.ts";
import { Subscriptions } from "./subscriptions.tsx";
import { Tenants } from "./tenants.tsx";
import { Check, DialogHost, Field, submitTo } from "./widgets.tsx";

/** A part of the dashboard, at `#/NAME`. */
interface View {
  readonly name: string;
  readonly title: string;
  /** `rest` is what follows the view's name in the address: `orders` in `#/logs/orders`; `""`: nothing. */
  readonly Content: ComponentType<{ readonly rest: string }>;
}

/** The views in the order of the navigation. The first one is the default. */
const views: readonly [View, ...View[]] = [
  { name: "cluster", title: "Cluster", Content: ClusterView },
  { name: "logs", title: "Logs", Content: Logs },
  { name: "subscriptions", title: "Subscriptions", Content: Subscriptions },
  { name: "rates", title: "Rates", Content: Rates },
  { name: "tenants", title: "Tenants", Content: Tenants },
];

/** The guide is not in the navigation: other views link to it. It asks the cluster for nothing, so it needs no token. */
const guide: View = { name: "incidents", title: "Incidents", Content: Incidents };

/** Where a token is kept until the tab is closed. */
const tokenKey = "timberline.token";

/** The navigation, and below it one view or the form that asks for a token. */
export function App() {
  const [name = "", ...rest] = useRoute();
  const view = [...views, guide].find((candidate) => candidate.name === name) ?? views[0];
  const isUserActive = useUserActivity();
  const [token, setToken] = useState(sessionStorage.getItem(tokenKey));
  const [refusal, setRefusal] = useState<string | null>(null);
  const [offlineSince, setOfflineSince] = useState<number | null>(null);
  const access = useMemo(() => {
    const onContact = (isAnswering: boolean): void =>
      setOfflineSince((since) => (isAnswering ? null : (since ?? Date.now())));
    return connect(token, { onRefused: setRefusal, onContact });
  }, [token]);
  useEffect(() => {
    document.title = `${view.title} · Timberline`;
  }, [view]);

  const forget = (): void => {
    sessionStorage.removeItem(tokenKey);
    setToken(null);
  };
  const enter = (entered: string, isKept: boolean): void => {
    if (isKept) sessionStorage.setItem(tokenKey, entered);
    else sessionStorage.removeItem(tokenKey);
    setToken(entered);
    setRefusal(null);
  };
  const content = <view.Content rest={rest.join("/")} />;
  const showsNodes = view === views[0];
  return (
    <Session.Provider value={{ ...access, isUserActive, offlineSince }}>
      <header class="frame">
        <a class="brand" href="#/">
          Timberline
        </a>
        <nav aria-label="Views">
          {views.map(({ name, title }) => (
            <a key={name} href={`#/${name}`} aria-current={name === view.name ? "page" : undefined}>
              {title}
            </a>
          ))}
        </nav>
        {token !== null && (
          <button type="button" class="quiet" onClick={forget}>
            Forget token
          </button>
        )}
      </header>
      <main>
        {view === guide ? (
          content
        ) : refusal === null ? (
          // The key restarts the views with each new client, so nothing continues with an old token.
          <ClusterPoller key={token} everyMs={showsNodes ? statusPollMs.nodes : statusPollMs.others}>
            {!isUserActive && (
              <p class="notice">
                This page now updates once a minute, to save requests. Move the pointer or press a key to
                speed it up.
              </p>
            )}
            {!showsNodes && <HealthBanner />}
            {/* Each address begins anew, and without the dialog of the previous address. */}
            <DialogHost key={[view.name, ...rest].join("/")}>{content}</DialogHost>
          </ClusterPoller>
        ) : (
          <TokenForm reason={refusal} hadToken={token !== null} onEnter={enter} />
        )}
      </main>
    </Session.Provider>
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
  const submit = submitTo(({ token = "", keep }) => onEnter(token.trim(), keep !== undefined));
  return (
    <form class="card stack token" onSubmit={submit}>
      <h1>{hadToken ? "This token does not work" : "This cluster asks for a token"}</h1>
      <p>{reason}</p>
      <Field label="Token" name="token" type="password" required spellcheck={false} autofocus />
      <Check label="Keep it until this tab is closed" type="checkbox" name="keep" />
      <button type="submit" class="primary">
        Continue
      </button>
    </form>
  );
}

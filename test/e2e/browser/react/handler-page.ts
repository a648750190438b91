import { createElement, StrictMode, useEffect } from "react";
import { flushSync } from "react-dom";
import { hydrateRoot, type Root } from "react-dom/client";
import { renderToString } from "react-dom/server";
import { Timberline, type TimberlineOptions } from "../../../../src/client/index.ts";
import { type LiveHandler, useHandler } from "../../../../src/client/react/index.ts";

let client: Timberline;
let root: Root;

function Lot({ log }: { readonly log: string | null }): string {
  const { state, status, error, call } = useHandler(client, "auction", log);
  const text = `${log} ${status} ${JSON.stringify(state) ?? error?.message ?? "-"}`;
  useEffect(() => void app.commits.add(text));
  useEffect(() => void app.calls.push(call), [call]);
  return `${text};`;
}

/** Two components show the same lot. */
const elementOf = (log: string | null) =>
  createElement(StrictMode, null, createElement(Lot, { log }), createElement(Lot, { log }));

const app = {
  /** The texts that React has committed. */
  commits: new Set<string>(),
  calls: [] as LiveHandler["call"][],
  serverHtml: (log: string) => renderToString(elementOf(log)),
  start(options: TimberlineOptions, log: string): void {
    client = new Timberline(options);
    const container = document.body.appendChild(document.createElement("main"));
    container.innerHTML = app.serverHtml(log);
    root = hydrateRoot(container, elementOf(log));
  },
  render: (log: string | null) => flushSync(() => root.render(elementOf(log))),
  reset: () => client.reset(),
};

Object.assign(globalThis, { app });

import { createElement, StrictMode, useEffect } from "react";
import { flushSync } from "react-dom";
import { createRoot, hydrateRoot, type Root } from "react-dom/client";
import { renderToString } from "react-dom/server";
import * as z from "zod/mini";
import { defineLog, Timberline, type TimberlineOptions } from "../../../../src/client/index.ts";
import { useLog } from "../../../../src/client/react/index.ts";

const feed = defineLog("users/:id/feed", z.number());

/** With a `factor`, the page shows the sum of all values times that. Otherwise it shows the last three. */
export interface Props {
  readonly id: string | null;
  readonly factor?: number;
  readonly usesSnapshot?: boolean;
}

let client: Timberline;
let root: Root;

function useShown(text: string): string {
  useEffect(() => void app.commits.push(text));
  return text;
}

function Newest({ id }: Props): string {
  const { records, status } = useLog(client, id === null ? null : feed.of({ id }), { limit: 3 });
  return useShown(`${id} ${status} [${records.map(({ json }) => json.toFixed())}]`);
}

function Sum({ id, factor = 1, usesSnapshot }: Props): string {
  const { state, status, error } = useLog(client, id === null ? null : feed.of({ id }), {
    initial: { sum: 0 },
    reduce: ({ sum }, { json }) => ({ sum: sum + factor * json }),
    ...(usesSnapshot && { fromSnapshot: ({ json }) => ({ sum: Number(json) }) }),
  });
  return useShown(`${id} ${status} ${error?.message ?? state.sum}`);
}

/** Shows every record that it has received, so a gap or a repeat would stay visible. */
function Row({ id }: { readonly id: string }) {
  const { state, status } = useLog(client, feed.of({ id }), {
    initial: "",
    reduce: (all, { json }) => all + json,
  });
  return createElement("li", null, `${status} ${state}`);
}

const elementOf = (props: Props) =>
  createElement(StrictMode, null, createElement(props.factor ? Sum : Newest, props));

const app = {
  /** The text of each render that React has committed. */
  commits: [] as string[],
  /** Renders as a server does, and hydrates that. Returns the server's HTML. */
  start(options: TimberlineOptions, props: Props): string {
    client = new Timberline(options);
    const container = document.body.appendChild(document.createElement("main"));
    container.innerHTML = renderToString(elementOf(props));
    root = hydrateRoot(container, elementOf(props));
    return container.innerHTML;
  },
  startRows(options: TimberlineOptions, ids: readonly string[]): void {
    client = new Timberline(options);
    const rows = ids.map((id) => createElement(Row, { id, key: id }));
    createRoot(document.body.appendChild(document.createElement("ul"))).render(rows);
  },
  render: (props: Props) => flushSync(() => root.render(elementOf(props))),
};

Object.assign(globalThis, { app });

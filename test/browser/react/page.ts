import { createElement, StrictMode, useEffect } from "react";
import { flushSync } from "react-dom";
import { hydrateRoot, type Root } from "react-dom/client";
import { renderToString } from "react-dom/server";
import * as z from "zod/mini";
import { defineLog, Timberline, type TimberlineOptions } from "../../../src/client/index.ts";
import { useLog } from "../../../src/client/react/index.ts";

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
  render: (props: Props) => flushSync(() => root.render(elementOf(props))),
};

Object.assign(globalThis, { app });

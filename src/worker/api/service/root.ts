import { accepts } from "hono/accepts";
import { html, raw } from "hono/html";
import { files, script, style } from "#dashboard";
import { constantBody } from "../../../protocol/http/constant-body.ts";
import { ProblemError } from "../../../protocol/http/problem.ts";
import * as z from "../../../protocol/http/zod.ts";
import { basePathOf } from "../../../protocol/platform/env.ts";
import { isLocal } from "../../../protocol/platform/vars.ts";
import { route } from "../../http/api-route.ts";

/** Links for people and programs, below the prefix of the app. */
const links = {
  "/openapi.json": "the API, as an OpenAPI document",
  "/problems": "all errors, and what to do about them",
  "/v1/cluster": "the status of the cluster",
  "/v1/logs": "its logs",
  "/metrics": "its metrics, for Prometheus",
  "/readyz": "whether the cluster takes appends",
  "/alertz": "whether an operator must act, for an uptime monitor",
};

const rootOutput = z
  .object({ name: z.string(), links: z.record(z.string(), z.string()) })
  .meta(z.openApiName("Root"));

const ICON =
  "data:image/svg+xml,%3Csvg xmlns='http://www.w3.org/2000/svg' viewBox='0 0 16 16'%3E" +
  "%3Cpath fill='%232f7d5b' d='M8 1 15 14H1Z'/%3E%3C/svg%3E";

type Links = Readonly<Record<string, string>>;

/**
 * The HTML shell that `src/dashboard/` fills. Without scripts it shows the links. `data-local` tells the
 * dashboard that it may offer to crash a node.
 */
const frameOf = (prefix: string, shown: Links, local: boolean) => html`<!doctype html>
<html lang="en" data-local="${String(local)}">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>Timberline</title>
<link rel="icon" href="${raw(ICON)}">
<link rel="stylesheet" href="${prefix}/dashboard/${style}">
<script type="module" src="${prefix}/dashboard/${script}"></script>
</head>
<body>
<noscript>
<h1>Timberline</h1>
<p>A durable, ordered log. This is its HTTP API; its dashboard needs JavaScript.</p>
<ul>
${Object.entries(shown).map(([path, what]) => html`<li><a href="${path}">${path}</a>: ${what}</li>`)}
</ul>
</noscript>
</body>
</html>
`;

const headers = {
  Vary: "Accept",
  // The dashboard loads its own files, and asks this API.
  "Content-Security-Policy":
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src data:; connect-src 'self'; " +
    "base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
  "Referrer-Policy": "no-referrer",
  "X-Content-Type-Options": "nosniff",
};

/** `GET /`: the dashboard for people, links for programs. Open to all. */
export const root = route({
  summary: "Get the dashboard or a list of links",
  responses: {
    200: {
      description: "The dashboard for people, or links as JSON.",
      content: { "application/json": { schema: rootOutput }, "text/html": { schema: z.string() } },
    },
  },
  neverFails: true,
  handle({ c }) {
    const supports = ["application/json", "text/html"];
    const format = accepts(c, { header: "Accept", supports, default: "application/json" });
    const prefix = basePathOf(c.env);
    const entries = Object.entries(links).map(([path, what]) => [prefix + path, what]);
    const shown: Links = Object.fromEntries(entries);
    if (format === "text/html")
      return c.html(frameOf(prefix, shown, isLocal(c.env)), 200, { ...headers, "Cache-Control": "no-cache" });
    return c.json({ name: "timberline", links: shown }, 200, headers);
  },
});

/**
 * `GET /dashboard/NAME`: the scripts and the style of the dashboard at `/`. Open to all. Ignores `Accept`.
 */
export const dashboardFile = route({
  summary: "Get a file of the dashboard",
  params: z.object({ file: z.string() }),
  responses: {
    200: {
      description: "A script or a style sheet. Its name changes with its content.",
      content: { "text/javascript": { schema: z.string() }, "text/css": { schema: z.string() } },
    },
  },
  handle({ c, params: { file } }) {
    const text = Object.hasOwn(files, file) ? files[file] : undefined;
    if (text === undefined)
      throw new ProblemError(
        "route-not-found",
        `There is no such file now. Load ${basePathOf(c.env)}/ again.`,
      );
    return c.body(constantBody(text), 200, {
      "Content-Type": `text/${file.endsWith(".css") ? "css" : "javascript"}; charset=utf-8`,
      "Cache-Control": "public, max-age=31536000, immutable",
      "X-Content-Type-Options": "nosniff",
    });
  },
});

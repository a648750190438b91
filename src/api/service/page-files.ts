import { files } from "#page";
import { prefixOf } from "../../http/env.ts";
import type { Routes } from "../../http/lazy-app.ts";
import { errorResponses } from "../../http/openapi.ts";
import { Problem } from "../../http/problem.ts";
import { serve } from "../../http/route.ts";
import * as z from "../../http/zod.ts";

/** Also for requests that ask for JSON: a file is what it is. */
const typeOf = (name: string): string => (name.endsWith(".css") ? "text/css" : "text/javascript");

/** `GET /page/NAME`: the scripts and the style of the page at `/`. Open to all. */
export function pageFilesRoute(routes: Routes): void {
  const operation = {
    method: "get" as const,
    path: "/page/{file}",
    operationId: "pageFile",
    summary: "A file of the page at /",
    tags: ["page"],
    security: [],
    params: z.object({ file: z.string() }),
    responses: {
      200: {
        description: "A script or a style sheet. Its name changes with its content.",
        content: { "text/javascript": { schema: z.string() }, "text/css": { schema: z.string() } },
      },
      ...errorResponses,
    },
  };
  serve(routes, operation, (c, { params: { file } }) => {
    const text = Object.hasOwn(files, file) ? files[file] : undefined;
    if (text === undefined)
      throw new Problem("route-not-found", `The page has no such file now. Load ${prefixOf(c.env)}/ again.`);
    return c.body(text, 200, {
      "Content-Type": `${typeOf(file)}; charset=utf-8`,
      "Cache-Control": "public, max-age=31536000, immutable",
      "X-Content-Type-Options": "nosniff",
    });
  });
}

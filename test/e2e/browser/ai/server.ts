import { readFileSync } from "node:fs";
import { createServer, type IncomingMessage } from "node:http";
import { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { pipeline } from "node:stream/promises";

type Route = Readonly<Record<string, (request: Request) => Promise<Response>>>;

/**
 * Serves a route as a framework would, and a page with a chat's messages at any other path. `/cut` breaks
 * all connections.
 */
export function serve(route: Route, load: (chat: string) => Promise<unknown>): void {
  async function respond(incoming: IncomingMessage): Promise<Response> {
    const { method = "GET" } = incoming;
    const url = new URL(incoming.url ?? "", "http://app.test");
    const body = method === "POST" ? await text(incoming) : null;
    const headers = { "Content-Type": incoming.headers["content-type"] ?? "" };
    const handle = url.pathname === "/api/chat" ? route[method] : undefined;
    if (handle !== undefined) return handle(new Request(url, { method, body, headers }));
    if (url.pathname === "/page.js")
      return new Response(readFileSync("page.js"), {
        headers: { "Content-Type": "text/javascript", "Cache-Control": "max-age=600" },
      });
    const saved = JSON.stringify(await load(String(url.searchParams.get("id"))));
    const page = `<!doctype html><link rel="icon" href="data:,"><main></main>
      <script id="saved" type="application/json">${saved}</script><script type="module" src="page.js"></script>`;
    return new Response(page, { headers: { "Content-Type": "text/html" } });
  }
  const server = createServer(async (incoming, outgoing) => {
    if (incoming.url === "/cut") return server.closeAllConnections();
    const { status, headers, body } = await respond(incoming);
    outgoing.writeHead(status, Object.fromEntries(headers));
    // It fails when the page leaves.
    await pipeline(body === null ? [] : Readable.fromWeb(body as never), outgoing).catch(() => {});
  });
  server.listen(Number(process.env.PORT), "127.0.0.1", () => console.log("Ready"));
}

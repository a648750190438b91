import { DurableObject } from "cloudflare:workers";

interface Env {
  readonly TIMBERLINE_NODES: DurableObjectNamespace<Naive>;
}

/**
 * An append-only log as you would write it yourself: one unreplicated object, one row for each request body.
 */
export class Naive extends DurableObject {
  readonly #sql: SqlStorage;

  constructor(state: DurableObjectState, env: Env) {
    super(state, env);
    this.#sql = state.storage.sql;
    this.#sql.exec("CREATE TABLE IF NOT EXISTS records (seq INTEGER PRIMARY KEY, body TEXT NOT NULL)");
  }

  override async fetch(request: Request): Promise<Response> {
    if (request.headers.get("Upgrade") === "websocket") return this.#follow();
    const query = new URL(request.url).searchParams;
    if (request.method === "GET") return this.#page(query);
    const body = await request.text();
    if (request.method === "PUT") return this.#fill(body, Number(query.get("count")));
    const { seq } = this.#sql.exec("INSERT INTO records (body) VALUES (?) RETURNING seq", body).one();
    const message = JSON.stringify({ kind: "records", records: [{ seq, data: body }] });
    for (const socket of this.ctx.getWebSockets()) socket.send(message);
    return Response.json({ seq });
  }

  /** A socket that gets what is appended from now on. */
  #follow(): Response {
    const { 0: client, 1: server } = new WebSocketPair();
    this.ctx.acceptWebSocket(server);
    server.send(JSON.stringify({ kind: "following" }));
    const headers = { "Sec-WebSocket-Protocol": "timberline.v1" };
    return new Response(null, { status: 101, webSocket: client, headers });
  }

  #page(query: URLSearchParams): Response {
    const records = this.#sql.exec(
      "SELECT seq, body AS data FROM records WHERE seq > ? ORDER BY seq LIMIT ?",
      Number(query.get("from")),
      Number(query.get("limit")),
    );
    return Response.json({ records: records.toArray() });
  }

  /** Makes a log of `count` equal records, to be read. */
  #fill(body: string, count: number): Response {
    this.#sql.exec("DELETE FROM records");
    this.#sql.exec(
      `WITH RECURSIVE numbers (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM numbers WHERE n < ?)
        INSERT INTO records (seq, body) SELECT n, ? FROM numbers`,
      count,
      body,
    );
    return new Response(null, { status: 204 });
  }
}

// biome-ignore lint/style/noDefaultExport: the entry point of a Worker is its default export.
export default {
  /** Every path is a log of its own. A socket names its log in the query, as a session does. */
  fetch(request: Request, env: Env): Promise<Response> {
    const { pathname, searchParams } = new URL(request.url);
    const name = pathname === "/v1/sessions" ? `/${searchParams.get("log")}/records` : pathname;
    return env.TIMBERLINE_NODES.getByName(name).fetch(request);
  },
};

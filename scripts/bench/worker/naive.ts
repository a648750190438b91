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
    const query = new URL(request.url).searchParams;
    if (request.method === "GET") return this.#page(query);
    const body = await request.text();
    if (request.method === "PUT") return this.#fill(body, Number(query.get("count")));
    const { seq } = this.#sql.exec("INSERT INTO records (body) VALUES (?) RETURNING seq", body).one();
    return Response.json({ seq });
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
  /** Every path is a log of its own. */
  fetch(request: Request, env: Env): Promise<Response> {
    return env.TIMBERLINE_NODES.getByName(new URL(request.url).pathname).fetch(request);
  },
};

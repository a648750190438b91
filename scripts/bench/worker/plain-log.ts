import { DurableObject } from "cloudflare:workers";

interface Env {
  readonly TIMBERLINE_NODES: DurableObjectNamespace<PlainLog>;
  /** The one region of the object. */
  readonly TIMBERLINE_REGIONS: DurableObjectLocationHint;
}

/** The pauses between attempts. They begin short, which favors the object when only some calls fail. */
const RETRY_DELAYS_MS = [25, 50, 100, 200, 400, 800, 1_600, 3_200, 3_200];

/** A log in one unreplicated object. A request's path is its record's id, so a retry is safe. */
export class PlainLog extends DurableObject {
  constructor(state: DurableObjectState, env: Env) {
    super(state, env);
    state.storage.sql.exec("CREATE TABLE IF NOT EXISTS records (id TEXT UNIQUE, body TEXT)");
  }

  override async fetch(request: Request): Promise<Response> {
    const id = new URL(request.url).pathname;
    this.ctx.storage.sql.exec("INSERT OR IGNORE INTO records VALUES (?, ?)", id, await request.text());
    return new Response(null, { status: 204 });
  }
}

// biome-ignore lint/style/noDefaultExport: the entry point of a Worker is its default export.
export default {
  async fetch(request: Request, { TIMBERLINE_NODES: logs, TIMBERLINE_REGIONS: locationHint }: Env) {
    const init = { method: "POST", body: await request.text() };
    for (const delayMs of [...RETRY_DELAYS_MS, 0]) {
      try {
        return await logs.get(logs.idFromName("log"), { locationHint }).fetch(request.url, init);
      } catch {
        await scheduler.wait(delayMs);
      }
    }
    return new Response(null, { status: 503 });
  },
};

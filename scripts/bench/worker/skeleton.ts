import { DurableObject } from "cloudflare:workers";
import { framed, unframed } from "../framed.ts";

interface Env {
  readonly TIMBERLINE_NODES: DurableObjectNamespace<Skeleton>;
}

const utf8 = new TextEncoder();

interface Append {
  readonly body: Uint8Array;
  readonly answer: (position: number) => void;
}

/**
 * The least that three objects can do for an append, without Raft: each writes one row with one index, the
 * first calls the two others, and answers when its own disk and one copy are there. Appends that arrive
 * meanwhile form the next group commit.
 */
export class Skeleton extends DurableObject<Env> {
  readonly #sql: SqlStorage;
  #queue: Append[] = [];
  #isWriting = false;
  #next: number;
  /** The messages that each socket has sent. */
  readonly #messages = new Map<WebSocket, number>();

  constructor(state: DurableObjectState, env: Env) {
    super(state, env);
    this.#sql = state.storage.sql;
    this.#sql.exec(
      "CREATE TABLE IF NOT EXISTS entries (position INTEGER PRIMARY KEY, term INTEGER, log INTEGER, start INTEGER, data BLOB)",
    );
    this.#sql.exec("CREATE INDEX IF NOT EXISTS entries_by_log ON entries (log, start)");
    const { next } = this.#sql.exec("SELECT coalesce(max(start) + 1, 0) AS next FROM entries").one();
    this.#next = Number(next);
  }

  override async fetch(request: Request): Promise<Response> {
    if (request.headers.get("Upgrade") === "websocket") return this.#open();
    const body = new Uint8Array(await request.arrayBuffer());
    if (new URL(request.url).pathname === "/copy") {
      this.#write(unframed(body));
      return new Response("ok");
    }
    const start = await new Promise<number>((answer) => this.#append({ body, answer }));
    return Response.json({ start });
  }

  #open(): Response {
    const { 0: client, 1: server } = new WebSocketPair();
    this.ctx.acceptWebSocket(server);
    server.send(JSON.stringify({ kind: "welcome" }));
    const headers = { "Sec-WebSocket-Protocol": "timberline.v1" };
    return new Response(null, { status: 101, webSocket: client, headers });
  }

  /** The answers have the numbers of the messages, which come in order. */
  override webSocketMessage(socket: WebSocket, message: string): void {
    const id = this.#messages.get(socket) ?? 0;
    this.#messages.set(socket, id + 1);
    const answer = (start: number): void => socket.send(JSON.stringify({ kind: "appended", id, start }));
    this.#append({ body: utf8.encode(message), answer });
  }

  override webSocketClose(socket: WebSocket): void {
    this.#messages.delete(socket);
  }

  #append(append: Append): void {
    this.#queue.push(append);
    if (!this.#isWriting) void this.#writeGroups();
  }

  async #writeGroups(): Promise<void> {
    this.#isWriting = true;
    while (this.#queue.length > 0) {
      const group = this.#queue;
      this.#queue = [];
      const start = this.#next;
      const bodies = group.map(({ body }) => body);
      this.#write(bodies);
      const copies = framed(bodies);
      await Promise.all([
        this.ctx.storage.sync(),
        Promise.race([this.#copy("second", copies), this.#copy("third", copies)]),
      ]);
      for (const [at, { answer }] of group.entries()) answer(start + at);
    }
    this.#isWriting = false;
  }

  async #copy(node: string, body: Uint8Array): Promise<void> {
    const response = await this.env.TIMBERLINE_NODES.getByName(node).fetch("https://node/copy", {
      method: "POST",
      body,
    });
    await response.arrayBuffer();
  }

  #write(bodies: readonly Uint8Array[]): void {
    this.ctx.storage.transactionSync(() => {
      for (const body of bodies) {
        this.#sql.exec("INSERT INTO entries (term, log, start, data) VALUES (1, 1, ?, ?)", this.#next, body);
        this.#next += 1;
      }
    });
  }
}

// biome-ignore lint/style/noDefaultExport: the entry point of a Worker is its default export.
export default {
  async fetch(request: Request, env: Env): Promise<Response> {
    if (request.headers.get("Upgrade") === "websocket")
      return env.TIMBERLINE_NODES.getByName("first").fetch(request);
    const body = await request.arrayBuffer();
    const response = await env.TIMBERLINE_NODES.getByName("first").fetch("https://node/append", {
      method: "POST",
      body,
    });
    return new Response(await response.arrayBuffer(), { headers: { "Content-Type": "application/json" } });
  },
};

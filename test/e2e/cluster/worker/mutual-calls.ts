/** A Worker whose two objects each wait for a call to the other, as a leader and its runner can. */
import { DurableObject } from "cloudflare:workers";

interface Env {
  readonly TIMBERLINE_NODES: DurableObjectNamespace;
}

/** An object's name begins with its region, as in `wnam.1`. */
function call({ TIMBERLINE_NODES: nodes }: Env, name: string, query = ""): Promise<Response> {
  const locationHint = name.split(".")[0] as DurableObjectLocationHint;
  return nodes.get(nodes.idFromName(name), { locationHint }).fetch(`https://object/${query}`);
}

export class TimberlineNode extends DurableObject<Env> {
  readonly #called = Promise.withResolvers<void>();
  #calls = 0;

  override async fetch(request: Request): Promise<Response> {
    const peer = new URL(request.url).searchParams.get("peer");
    if (peer === null) {
      this.#called.resolve();
      await scheduler.wait(60_000);
    } else {
      this.#calls += 1;
      call(this.env, peer).catch(() => undefined);
      await this.#called.promise;
    }
    return Response.json(this.#calls);
  }
}

export class TimberlineRunner extends TimberlineNode {}

// biome-ignore lint/style/noDefaultExport: the entry point of a Worker is its default export.
export default {
  /** Answers once both calls hang, with the number of calls that each object has made since it started. */
  async fetch(request: Request, env: Env): Promise<Response> {
    const [a, b] = new URL(request.url).searchParams.getAll("object");
    if (a === undefined || b === undefined) return Response.json("ready");
    const answers = await Promise.all([call(env, a, `?peer=${b}`), call(env, b, `?peer=${a}`)]);
    return Response.json(await Promise.all(answers.map((answer) => answer.json())));
  },
};

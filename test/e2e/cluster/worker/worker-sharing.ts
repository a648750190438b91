/** Keeps a client's objects from one request to the next, as an application might by mistake. */
import { DurableObject } from "cloudflare:workers";
import { client } from "../../../../src/index.ts";

export { TimberlineNode } from "../../../../src/index.ts";

const log = client.log("shared");
const records = log.tail({ from: "earliest" });

async function outcomeOf(use: () => unknown): Promise<string> {
  try {
    await use();
    return "ok";
  } catch (error) {
    return String(error);
  }
}

const atTopLevel = await outcomeOf(() => log.producer());

class Kept {
  readonly #producer = log.producer();
  readonly #reader = records[Symbol.asyncIterator]();

  async use(isLast: boolean): Promise<Response> {
    return Response.json({
      append: await outcomeOf(() => this.#producer.append({ json: 1 })),
      ready: await outcomeOf(() => this.#producer.ready()),
      end: await outcomeOf(() => (isLast ? this.#producer.close() : this.#producer.flush())),
      next: await outcomeOf(() => this.#reader.next()),
    });
  }
}

export class Keeper extends DurableObject {
  readonly #kept = new Kept();

  override fetch({ url }: Request): Promise<Response> {
    return this.#kept.use(url.endsWith("?last"));
  }
}

let kept: Kept | undefined;

export default {
  fetch({ url }: Request, env: { KEEPERS: DurableObjectNamespace }): Response | Promise<Response> {
    if (url.includes("/top")) return Response.json(atTopLevel);
    if (url.includes("/object")) return env.KEEPERS.getByName("one").fetch(url);
    kept ??= new Kept();
    return kept.use(url.endsWith("?last"));
  },
};

import { Timberline } from "../../../../src/client/index.ts";

/** Follows a log over a service binding, while it appends two records. */
export default {
  async fetch(_request: Request, env: { readonly LOG: Fetcher }): Promise<Response> {
    const client = new Timberline({ url: "https://log", fetch: (url, init) => env.LOG.fetch(url, init) });
    const log = client.log("orders");
    await log.append({ json: 1 });
    const followed: unknown[] = [];
    for await (const { json } of log.tail({ from: 0 })) {
      followed.push(json);
      if (json === 1) await log.append({ json: 2 }, { close: true });
    }
    return Response.json(followed);
  },
};

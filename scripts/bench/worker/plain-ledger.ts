import { DurableObject } from "cloudflare:workers";

interface Env {
  readonly TIMBERLINE_NODES: DurableObjectNamespace<Account>;
}

/** The handler of `ledger.ts` as you would write it yourself: an unreplicated object for each account. */
export class Account extends DurableObject {
  book(amount: number): number | null {
    const { kv } = this.ctx.storage;
    const balance = (kv.get<number>("balance") ?? 0) + amount;
    if (balance < 0) return null;
    kv.put("balance", balance);
    return balance;
  }
}

// biome-ignore lint/style/noDefaultExport: the entry point of a Worker is its default export.
export default {
  async fetch(request: Request, env: Env): Promise<Response> {
    const account = env.TIMBERLINE_NODES.getByName(new URL(request.url).pathname);
    return Response.json(await account.book(await request.json()));
  },
};

/**
 * An account that is never overdrawn, however many processes change it at the same time. The log has each
 * payment; the balance is their sum.
 *
 *     node examples/account.ts anna 100 -30
 */
import { isProblem, Timberline } from "timberline/client";
import { z } from "zod";

const { TIMBERLINE_URL: url = "http://127.0.0.1:8787", TIMBERLINE_TOKEN: token } = process.env;
const [name = "anna", ...amounts] = process.argv.slice(2);

const schema = z.object({ amount: z.int() });
const payments = new Timberline({ url, token }).log(`accounts/${name}`, { schema });
await payments.create();

let balance = 0;
/** The first payment that is not in the balance yet. */
let next = 0;

async function load(): Promise<void> {
  for await (const { seq, json } of payments.read({ from: next })) {
    // Another payment of this process may have loaded it meanwhile.
    if (seq < next) continue;
    balance += json.amount;
    next = seq + 1;
  }
}

/** Deposits the amount, or withdraws it if it is negative. Returns false if the balance is too low. */
async function pay(amount: number): Promise<boolean> {
  for (;;) {
    await load();
    if (balance + amount < 0) return false;
    try {
      await payments.append({ json: { amount } }, { expectedSeq: next });
      return true;
    } catch (error) {
      // Another payment came first, so this one is decided again.
      if (!isProblem(error, "sequence-mismatch")) throw error;
    }
  }
}

for (const amount of amounts.map(Number)) console.log(amount, (await pay(amount)) ? "paid" : "refused");
await load();
console.log("The balance is", balance);

import { env } from "cloudflare:workers";

/** In cents. The provider declines anything above it. */
const CARD_LIMIT = 100_000;

/** Stands in for a payment provider, so no money moves. Like a real one, it charges once for each key. */
export const provider = {
  async charge(user: string, cents: number, idempotencyKey: string): Promise<"charged" | "declined"> {
    if (cents > CARD_LIMIT) return "declined";
    const insert = env.DB.prepare("INSERT OR IGNORE INTO charges (key, user, cents) VALUES (?, ?, ?)");
    await insert.bind(idempotencyKey, user, cents).run();
    return "charged";
  },
};

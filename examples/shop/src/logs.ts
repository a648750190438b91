/** The logs and their schemas. The Worker and the page both import this file. */
import { defineLog } from "timberline/client";
import * as z from "zod";

export const Product = z.enum(["Compass", "Lantern", "Tent"]);
export type Product = z.infer<typeof Product>;

/** In cents. */
export const prices: Record<Product, number> = { Compass: 2400, Lantern: 3900, Tent: 18900 };

const quantity = z.int().min(1).max(99);

const Invoice = z.object({
  product: Product,
  quantity,
  /** The order's position in its product's log. */
  number: z.int(),
  cents: z.int(),
  status: z.enum(["unpaid", "paying", "paid", "cancelled"]),
});
export type Invoice = z.infer<typeof Invoice>;

/** What a user may send. */
export const UserCommand = z.discriminatedUnion("type", [
  z.object({ type: z.literal("order"), quantity }),
  z.object({ type: z.literal("pay"), number: z.int() }),
]);
export type UserCommand = z.infer<typeof UserCommand>;

const Command = UserCommand.or(
  z.object({ type: z.enum(["expire", "charged", "declined"]), number: z.int() }),
);

/** All orders for a product share one log, so they are decided one at a time. */
export const products = defineLog("products/:product", Command);

/** An invoice appears here again when its status changes. */
export const invoices = defineLog("users/:id/invoices", Invoice);

/** The logs and their schemas. The Worker and the page both import this file. */
import { defineLog } from "timberline/client";
import * as z from "zod";

export const Product = z.enum(["Compass", "Lantern", "Tent"]);
export type Product = z.infer<typeof Product>;

/** In cents. */
export const prices: Record<Product, number> = { Compass: 2400, Lantern: 3900, Tent: 18900 };

export const Order = z.object({ product: Product, quantity: z.int().min(1).max(99) });
export type Order = z.infer<typeof Order>;

/** An order's number is its position in its product's log. */
export const Payment = z.object({ product: Product, number: z.int() });

const Invoice = Order.extend({
  number: z.int(),
  cents: z.int(),
  status: z.enum(["unpaid", "paying", "paid", "cancelled"]),
});
export type Invoice = z.infer<typeof Invoice>;

const Command = z.discriminatedUnion("type", [
  Order.extend({ type: z.literal("order"), user: z.string() }),
  z.object({ type: z.enum(["pay", "expire", "charged", "declined"]), user: z.string(), number: z.int() }),
]);

/** All orders for a product share one log, so they are decided one at a time. */
export const products = defineLog("products/:product", Command);

/** An invoice appears here again when its status changes. */
export const invoices = defineLog("users/:id/invoices", Invoice);

/** The logs and their schemas. The Worker and the page both import this file. */
import { defineLog } from "timberline/client";
import * as z from "zod";

export const Product = z.enum(["Compass", "Lantern", "Tent"]);
export type Product = z.infer<typeof Product>;

/** In cents. */
export const prices: Record<Product, number> = { Compass: 2400, Lantern: 3900, Tent: 18900 };

export const Order = z.object({ product: Product, quantity: z.int().min(1).max(99) });
const Invoice = Order.extend({ cents: z.int() });

export const orders = defineLog("users/:id/orders", Order);
export const invoices = defineLog("users/:id/invoices", Invoice);

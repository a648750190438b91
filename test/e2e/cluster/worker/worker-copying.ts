/** A Worker whose handler copies each record of `orders/NAME` to `copies/NAME`. */
import { handle } from "../../../../src/index.ts";

export { default, TimberlineNode, TimberlineRunner } from "../../../../src/worker.ts";

handle("copying", { logs: "orders/*" }, (order, { emit, log }) => {
  emit(log.replace("orders", "copies"), { data: order.data ?? "" });
});

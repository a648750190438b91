import { handle } from "../../../../src/index.ts";

handle("lazy", { logs: "orders" }, () => {});

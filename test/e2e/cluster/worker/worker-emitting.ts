import { handle } from "../../../../src/index.ts";

export { default, TimberlineNode, TimberlineRunner } from "../../../../src/index.ts";

handle("relay", { logs: "in/*", state: {} }, ({ json }, { emit }) => emit(String(json), { json }));

import { handle } from "../../../../src/index.ts";

export { default, TimberlineNode, TimberlineRunner } from "../../../../src/index.ts";

handle("text", { logs: "read/*", state: { text: "" } }, ({ json }, { state }) => {
  state.text += json;
});

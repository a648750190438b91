/** Two projects in one Worker, so that their tests share a cluster. */
import "../../../../examples/projects/state-machines/worker.ts";

export { default } from "../../../../examples/projects/key-value/worker.ts";
export { TimberlineNode, TimberlineRunner } from "../../../../src/index.ts";

import { OrderedMap } from "../../../../src/store/ordered-map.ts";

// A build with a bug in its checkpoints.
OrderedMap.prototype.beginCheckpoint = () => {
  throw new Error("a planted bug");
};

export { default, TimberlineNode, TimberlineRunner } from "../../../../src/worker.ts";

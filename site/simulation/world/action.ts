import type { NodeId } from "../../../src/raft/types.ts";

/** What a visitor, or a story, does to the world. */
export type Action =
  | { readonly kind: "append" }
  | { readonly kind: "crash" | "start"; readonly node: NodeId }
  /** All links between two groups of places. The client is 0. */
  | { readonly kind: "cut" | "heal"; readonly between: readonly NodeId[]; readonly and: readonly NodeId[] }
  /** The node's clock runs `rate` times as fast as it should. */
  | { readonly kind: "skew"; readonly node: NodeId; readonly rate: number };

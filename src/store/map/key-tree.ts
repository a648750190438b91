// The type of this import depends on how a project resolves modules. So no public type may lead to this file.

import imported from "sorted-btree";

// This is a CommonJS package. Node gives us its `exports`, and some bundlers give us the class.
const BTree: typeof imported = Reflect.get(imported, "default") ?? imported;

/** A sorted map in memory. */
export const keyTree = <Value>(): imported<string, Value> =>
  new BTree<string, Value>(undefined, (a, b) => (a < b ? -1 : Number(a !== b)));

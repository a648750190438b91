// What modules remember for as long as their isolate lives. A deployed isolate has one such memory. The
// simulator runs many isolates in one thread, and gives each its own (decision 80).
//
// A cache of a pure function needs none of this. Neither does a map whose keys belong to one isolate.

/** All values of one isolate. */
export type IsolateMemory = Map<object, object>;

const ownMemory: IsolateMemory = new Map();

let simulatedMemory = (): IsolateMemory | undefined => undefined;

/** Lets the simulator say which of its isolates is running, if any. */
export function simulateIsolates(runningMemory: typeof simulatedMemory): void {
  simulatedMemory = runningMemory;
}

/** Declares a value that each isolate creates at its first use. Returns a function that gets it. */
export function isolateLocal<T extends object>(create: () => T): () => T {
  return () => {
    const memory = simulatedMemory() ?? ownMemory;
    if (!memory.has(create)) memory.set(create, create());
    return memory.get(create) as T;
  };
}

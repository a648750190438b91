declare const gc: () => void;

/** Serves `/gc` for `../live-memory.ts`. It needs V8's flag `--expose-gc`. */
export function collectGarbage(): Response {
  gc();
  // biome-ignore lint/suspicious/noDebugger: the inspector measures the heap while the isolate stands still.
  debugger;
  return new Response();
}

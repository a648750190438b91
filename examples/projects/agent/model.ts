export type Event =
  | { type: "question"; id: string; text: string }
  | { type: "turn" } // starts a turn; discard the text of any unfinished turn
  | { type: "text"; text: string }
  | { type: "call"; tool: string } // ends a turn
  | { type: "result"; value: string }
  | { type: "done" } // ends a turn, and the answer
  | { type: "failed" }; // ends the answer

/** Runs one turn of the model, which yields text chunks and may end with a tool call. */
export async function* think(events: readonly Event[]): AsyncGenerator<Event & { type: "text" | "call" }> {
  const last = events.findLast(({ type }) => type === "question" || type === "result");
  if (last?.type !== "result") yield { type: "call", tool: "weather" };
  else for (const text of ["It is ", last.value]) yield { type: "text", text };
}

/** A restart can repeat a call with the same `key`. Use it as an idempotency key. */
export async function useTool(tool: string, key: string): Promise<string> {
  console.log(tool, key);
  return "sunny";
}

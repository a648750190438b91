// A web page: there are neither types of Workers nor of Node.

import type { StandardSchemaV1 } from "@standard-schema/spec";
import { Answers } from "timberline/ai";
import { type DeclaredHandler, defineLog, isProblem, Timberline } from "timberline/client";
import { useHandler, useLog } from "timberline/react";

const log = new Timberline({ url: "https://log.example", token: "t" }).log("orders");

export async function buy(id: number): Promise<number | null> {
  try {
    const { start } = await log.append({ json: { id } }, { expectedSeq: 0 });
    return start;
  } catch (error) {
    if (isProblem(error, "sequence-mismatch")) return error.problem.tail;
    throw error;
  }
}

// The types of the adapters need none of the libraries that they serve.
export const answers = new Answers(new Timberline({ url: "https://log.example" }), { keep: "1h" });

declare const Item: StandardSchemaV1<{ text: string }>;
const feed = defineLog("users/:id/feed", Item);

// The hook's types don't need those of React.
export function useTexts(client: Timberline, id: string): string[] {
  return useLog(client, feed.of({ id })).records.map(({ json }) => json.text);
}

type Lot = { high: number; reserve: number };
type Auction = DeclaredHandler<number | "close", Lot, boolean, "id", number, Pick<Lot, "high">>;

export function useBid(client: Timberline): () => Promise<boolean> {
  const { state, call } = useHandler<Auction>(client, "auction", "lots/vase");
  // @ts-expect-error The field is not exposed.
  void state?.reserve;
  // @ts-expect-error Nor is this command.
  void call({ json: "close" });
  return () => call({ json: (state?.high ?? 0) + 1 });
}

// @ts-expect-error A page has no such type, unless the client brought it.
export type None = DurableObjectNamespace;

// @ts-expect-error A record is a value, a text or bytes.
void log.append({ value: 1 });

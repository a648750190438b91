import { isProblem } from "../errors.ts";
import type { Log } from "../log.ts";
import { claim } from "./answer.ts";
import { toFragments, valuesIn } from "./fragments.ts";
import type { ChatMessage } from "./messages.ts";

/** One call of the model. */
interface Turn {
  /** The id of its answer. */
  readonly answer: string;
  /**
   * Where the model's pieces begin in the answer's log. The records before that replay the message so far.
   */
  readonly from: number;
  /** The answer before it, which a slow viewer may still read. */
  readonly previous: string | undefined;
  /**
   * Whether the page that asked had all messages. If not, it still lacks some when it has seen this answer.
   */
  readonly isCurrent: boolean;
}

/** A value in the log: the first `keep` messages stay, and `add` follows them. */
interface Entry {
  readonly keep: number;
  readonly add: readonly ChatMessage[];
  readonly turn: Turn | null;
}

/** A chat at the start of its newest turn. The last message is the one that this turn writes. */
export interface ChatHistory {
  readonly messages: readonly ChatMessage[];
  /** Null: the chat is empty. */
  readonly turn: Turn | null;
  /** The record after the last whole entry. Null: there is no entry. */
  readonly next: number | null;
  /** The characters of JSON in all entries. */
  readonly length: number;
}

const empty: ChatHistory = { messages: [], turn: null, next: null, length: 0 };

/** Replaced messages are trimmed when they are longer than the current ones by this much, characters. */
const GARBAGE_LENGTH = 65_536;

/** Reads a chat's history. A missing log is an empty chat. */
export async function readHistory(log: Log): Promise<ChatHistory> {
  let history = empty;
  try {
    for await (const { seq, json } of valuesIn(log.read({ from: "earliest" }))) {
      const { keep, add, turn } = json as Entry;
      const messages = [...history.messages.slice(0, keep), ...add];
      history = { messages, turn, next: seq + 1, length: history.length + JSON.stringify(json).length };
    }
  } catch (error) {
    if (isProblem(error, "trimmed")) return readHistory(log);
    if (isProblem(error, "log-not-found")) return empty;
    throw error;
  }
  return history;
}

/** Stores the messages and begins a turn, both or neither. False: the history is not `before` any more. */
export async function beginTurn(
  log: Log,
  before: ChatHistory,
  messages: readonly ChatMessage[],
  turn: Turn,
): Promise<boolean> {
  const compacts = before.length > 2 * JSON.stringify(messages).length + GARBAGE_LENGTH;
  const changed = messages.findIndex((message, i) => message !== before.messages[i]);
  const keep = compacts ? 0 : changed === -1 ? messages.length : changed;
  const start = await tailAfter(log, before);
  if (start === null) return false;
  const records = toFragments({ keep, add: messages.slice(keep), turn } satisfies Entry);
  for (const [i, record] of records.entries()) if (!(await claim(log, start + i, record))) return false;
  // If this fails, the next turn compacts again.
  if (compacts) await log.trim(start).catch(() => {});
  return true;
}

/** The log's tail, if only fragments of interrupted entries follow `history`. */
async function tailAfter(log: Log, history: ChatHistory): Promise<number | null> {
  const { earliest, tail } = await log.create({ contentType: "application/json" });
  const from = history.next ?? earliest;
  if (from < earliest || (history.turn !== null && earliest === tail)) return null;
  if (from < tail) for await (const _ of valuesIn(log.read({ from, until: tail }))) return null;
  return tail;
}

/**
 * Deletes the log. The last entry makes a turn fail that has read the old messages, and would store them
 * again.
 */
export async function deleteHistory(log: Log): Promise<void> {
  await log.describe();
  await log.append({ json: { keep: 0, add: [], turn: null } satisfies Entry });
  await log.delete();
}

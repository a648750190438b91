/** The state of the room. The Worker and the page both compute it from the log. */
import type { SnapshotOrRecord } from "timberline/client";

export interface Message {
  readonly name: string;
  readonly text: string;
}

export interface Room {
  /** The names of all who have ever written. */
  readonly people: readonly string[];
  /** The last 100 messages. */
  readonly messages: readonly Message[];
}

export const emptyRoom: Room = { people: [], messages: [] };

/** The room after a message. A snapshot is the whole room. */
export function roomAfter({ people, messages }: Room, item: SnapshotOrRecord<Room, Message>): Room {
  if (item.isSnapshot) return item.json;
  return {
    people: [...new Set([...people, item.json.name])],
    messages: [...messages, item.json].slice(-100),
  };
}

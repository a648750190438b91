import { conflictsCarryTheTail } from "./append-and-read.ts";
import { workersTakeTurns } from "./consumers.ts";
import { everythingAtOnce } from "./everything.ts";
import { jsonKeepsItsText } from "./json-text.ts";
import { followWhileLeadersCrash, readersEnd } from "./live-readers.ts";
import { producerGoesOnAfterRestart } from "./produce.ts";
import type { Scenario } from "./scenario.ts";

/** All scenarios. Each runs in every runtime. */
export const scenarios: Readonly<Record<string, Scenario>> = {
  "a conflict carries the actual tail": conflictsCarryTheTail,
  "a JSON value keeps its text, however it is read and passed on": jsonKeepsItsText,
  "workers that end hand their work over": workersTakeTurns,
  "a live reader sees each record once and in order while leaders crash": followWhileLeadersCrash(),
  "live readers end with their log or their loop": readersEnd(),
  "live readers end with their log or their loop, by server-sent events": readersEnd({ via: "events" }),
  "a producer goes on where the one before it ended": producerGoesOnAfterRestart,
  "everything at once, while leaders crash and move": everythingAtOnce,
};

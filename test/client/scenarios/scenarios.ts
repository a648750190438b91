import { appendsWhileLeadersCrash, conflictsCarryTheTail } from "./append-and-read.ts";
import { aDeadWorkerIsReplaced, workersTakeTurns } from "./consumers.ts";
import { everythingAtOnce } from "./everything.ts";
import { jsonKeepsItsText } from "./json-text.ts";
import { followWhileLeadersCrash, readersEnd } from "./live-readers.ts";
import { producerGoesOnAfterRestart, producesWhileLeadersCrash } from "./produce.ts";
import type { Scenario } from "./scenario.ts";

/** All scenarios. `runtimes/chosen.ts` says which of them run where. */
export const scenarios: Readonly<Record<string, Scenario>> = {
  "appends happen exactly once while leaders crash": appendsWhileLeadersCrash,
  "a conflict carries the actual tail": conflictsCarryTheTail,
  "a JSON value keeps its text, however it is read and passed on": jsonKeepsItsText,
  "a worker that dies is replaced while leaders crash, and no record is lost": aDeadWorkerIsReplaced,
  "workers that end hand their work over": workersTakeTurns,
  "a live reader sees each record once and in order while leaders crash": followWhileLeadersCrash(),
  "live readers end with their log or their loop": readersEnd(),
  "live readers end with their log or their loop, by server-sent events": readersEnd({ via: "events" }),
  "a producer's records are there once and in order while leaders crash": producesWhileLeadersCrash,
  "a producer goes on where the one before it ended": producerGoesOnAfterRestart,
  "everything at once, while leaders crash and move": everythingAtOnce,
};

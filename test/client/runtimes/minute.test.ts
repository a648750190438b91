import { test } from "vitest";
import { useRuntime } from "./in-process.ts";

const seconds = 60;
/** Most of it is the time until the workers and live readers have caught up on a busy machine, ms. */
const timeoutMs = 180_000;

const run = useRuntime("node");

test(
  "for a minute in which the leader crashes or moves every second, each record is processed and no live reader has a gap",
  () => run("everything at once, while leaders crash and move", timeoutMs, { seconds }),
  timeoutMs,
);

import {
  DEAD_LETTERS,
  type Declaration,
  fingerprintOf,
  handles,
} from "../../protocol/subscriptions/declarations.ts";
import type { HandlerOutput } from "../../protocol/subscriptions/handler-schemas.ts";
import type { HandlerOperation, OperationReply } from "../../protocol/subscriptions/operation.ts";
import { Refusal } from "../../protocol/subscriptions/refusal.ts";
import type { LogEnds } from "../../protocol/transport/requests.ts";
import type { SubscriptionDelays } from "../../protocol/transport/status.ts";
import { inEach } from "../../routing/context.ts";
import type { Backend } from "../../routing/subscription-store.ts";
import type { DispatcherHost } from "../host.ts";
import { type Control, Cursors, cursorIn, type Trouble } from "./cursors.ts";
import { Scheduler } from "./scheduler.ts";

/** How long alarms come after a leader with other handlers has called, and how often, ms. The platform defers an update for 300 s at most. */
const [mixedMs, mixedPollMs] = [330_000, 15_000];

/** How many pages of names a report reads in each shard, and how many logs it shows. */
const [pagesMax, shownMax] = [5, 100];

/** The handlers in this version of the code. It leaves those of other versions alone, so versions can mix (decision 34). */
export class Handlers {
  readonly #host: DispatcherHost;
  readonly #fingerprint: number;
  readonly #all: readonly Scheduler[];
  #mixedAt: number;

  constructor(backend: Backend, host: DispatcherHost, declared: readonly Declaration[]) {
    this.#host = host;
    this.#fingerprint = fingerprintOf(declared);
    this.#mixedAt = Number(host.saved("mixedAt"));
    const isNewCode = Number(host.saved("fingerprint")) !== this.#fingerprint;
    const shared = { backend, host, suspect: { isRunning: false } };
    this.#all = declared.map(
      (handler) => new Scheduler({ ...shared, handler, cursors: new Cursors(backend, handler) }, isNewCode),
    );
    if (isNewCode) host.save("fingerprint", String(this.#fingerprint));
  }

  /** `fingerprint` is that of the leader's code. If it is newer, an alarm must start the instance that has it: no more appends may come. */
  notify(logs: readonly string[] | null, fingerprint = this.#fingerprint): void {
    for (const scheduler of this.#all) scheduler.notify(logs);
    const now = this.#host.now();
    if (fingerprint === this.#fingerprint || Math.abs(now - this.#mixedAt) < mixedPollMs) return;
    this.#mixedAt = now;
    this.#host.save("mixedAt", String(now));
    this.#host.arm(now + mixedPollMs);
  }

  run(): void {
    for (const scheduler of this.#all) scheduler.run();
    const now = this.#host.now();
    if (Math.abs(now - this.#mixedAt) < mixedMs) this.#host.arm(now + mixedPollMs);
  }

  /** Throws `Refusal`, `overtaken`, and the problems of `Router`. */
  async serve(operation: HandlerOperation): Promise<OperationReply> {
    if (operation.kind === "list-handlers") {
      const { log } = operation;
      // This may be the first request after a deployment.
      this.notify([]);
      const asked = this.#all.filter(({ deps }) => log === undefined || handles(deps.handler, log));
      return { status: 200, body: { handlers: await Promise.all(asked.map((one) => reportOf(one, log))) } };
    }
    const { name, input, beganAt = this.#host.now() } = operation;
    const scheduler = this.#all.find(({ deps }) => deps.handler.name === name);
    if (scheduler === undefined)
      throw new Refusal("SUBSCRIPTION_NOT_FOUND", `The Worker declares no handler ${name}.`);
    await scheduler.change(() => scheduler.control.apply(input, beganAt));
    return { status: 204, body: null };
  }

  /** Adds the handlers that have a failing or stopped log. No subscription has a space in its id. Wakes no node. */
  addTo(delays: SubscriptionDelays): SubscriptionDelays {
    const added = (state: "failing" | "stopped") => {
      const late = this.#all.flatMap(({ deps, troubles }) => {
        // As with subscriptions, a stopped one fails too. The alert relies on that.
        const oldest = [...troubles.values()].find(({ pause }) => state === "failing" || pause === null);
        return oldest ? [[`handler ${deps.handler.name}`, oldest.since] as const] : [];
      });
      const { count, longest } = delays[state];
      return { count: count + late.length, longest: { ...Object.fromEntries(late), ...longest } };
    };
    return { ...delays, failing: added("failing"), stopped: added("stopped") };
  }
}

/** The worst comes first. */
const statuses = ["stopped", "failing", "active"] as const;

function statusOf(trouble: Trouble | undefined): (typeof statuses)[number] {
  if (trouble === undefined) return "active";
  return trouble.pause === null ? "stopped" : "failing";
}

/** The state of a handler in all its logs, or in the `only` one. */
async function reportOf(scheduler: Scheduler, only: string | undefined): Promise<HandlerOutput> {
  const { handler, backend, cursors } = scheduler.deps;
  const control = await scheduler.control.read();
  const deadLetterLog = DEAD_LETTERS + handler.name;
  // Logs in trouble are asked for by name, because the scan may end before them.
  const named = only === undefined ? [...scheduler.troubles.keys()].slice(0, shownMax) : [only];
  const found = new Map<string, LogEnds>();
  const read = async (shard: number): Promise<boolean> => {
    for (const ends of await cursors.ends([deadLetterLog, ...named], shard)) found.set(ends.name, ends);
    let pages = 0;
    for await (const page of only === undefined ? cursors.scan(shard) : []) {
      if (++pages > pagesMax) return false;
      for (const ends of page) found.set(ends.name, ends);
    }
    return true;
  };
  const areWhole = await inEach(() => backend.shards, read);
  const letters = found.get(deadLetterLog);
  found.delete(deadLetterLog);
  const logs = Array.from(found.values(), (ends) =>
    logReportOf(ends, control, scheduler.troubles.get(ends.name)),
  );
  logs.sort((a, b) => (b.last_error?.at ?? 0) - (a.last_error?.at ?? 0));
  const lastError = logs[0]?.last_error ?? null;
  logs.sort((a, b) => statuses.indexOf(a.status) - statuses.indexOf(b.status) || b.lag - a.lag);
  return {
    name: handler.name,
    pattern: handler.pattern,
    status: control.isPaused ? "paused" : (logs[0]?.status ?? "active"),
    lag: logs.reduce((sum, { lag }) => sum + lag, 0),
    last_error: lastError,
    dead_letter_log: deadLetterLog,
    dead_letters: letters ? letters.tail - letters.earliest : 0,
    logs: logs.slice(0, shownMax),
    logs_complete: areWhole.every(Boolean),
  };
}

/** Until a log has had its first wake, also after a replay, all its records count as lag. */
function logReportOf(
  ends: LogEnds,
  control: Control,
  trouble: Trouble | undefined,
): HandlerOutput["logs"][number] {
  const { name, log, start, earliest, tail, metadata } = ends;
  const cursor = cursorIn(metadata, log, control);
  const position = cursor?.replays === control.replays ? cursor.position : Math.max(start, earliest);
  const error = trouble?.error ?? cursor?.lastError;
  const lastError = error ? { log: name, seq: position, ...error } : null;
  const status = position < tail ? statusOf(cursor?.retry ?? trouble) : "active";
  return { name, position, lag: tail - position, status, last_error: lastError };
}

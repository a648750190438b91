import { Agent } from "agents";
import { client } from "timberline";
import { TimberlineError } from "timberline/client";
import { type Event, think, useTool } from "./model.ts";

type Question = Event & { type: "question" };

const logOf = (agent: string) => client.log(`agents/${agent}`);
const retry = { maxAttempts: 10 };

export class Assistant extends Agent {
  /** Only the Worker calls this agent. Without this, `routeAgentRequest` would let anybody connect to it. */
  override async fetch(): Promise<Response> {
    return new Response(null, { status: 403 });
  }

  /** Accepts a question. Repeating an `id` has no effect. */
  async ask(id: string, text: string): Promise<void> {
    await logOf(this.name).create({ contentType: "application/json" });
    await this.queue("run", { type: "question", id, text }, { retry });
  }

  /** Continues from another agent's events before `until`. Returns an error message, or null on success. */
  async fork(source: string, until: number): Promise<string | null> {
    try {
      await logOf(source).fork(logOf(this.name).name, { until });
    } catch (error) {
      if (error instanceof TimberlineError && error.problem.status < 500) return error.message;
      throw error;
    }
    await this.queue("run", null, { retry });
    return null;
  }

  /** The queue calls this for one question at a time, and again after an error or a restart. */
  async run(question: Question | null): Promise<void> {
    const log = logOf(this.name);
    const events: Event[] = [];
    for await (const { json } of log.read({ from: 0 })) events.push(json as Event);

    // `expectedSeq` fails the write if the log has changed.
    // Reusing `name` stops an earlier attempt from writing.
    await using producer = log.producer({ name: "agent", expectedSeq: events.length, lingerMs: 50 });
    const write = async (event: Event) => {
      events.push(event);
      const stored = producer.append({ json: event });
      // Text does not wait for the log. Any other event is stored before the agent acts on it.
      await (event.type === "text" ? producer.ready() : stored);
    };

    if (question && !events.some((event) => "id" in event && event.id === question.id)) await write(question);
    for (let last = events.at(-1); last && !["done", "failed"].includes(last.type); last = events.at(-1)) {
      if (last.type === "call") {
        const key = `${log.name}:${events.length}`;
        await write({ type: "result", value: await useTool(last.tool, key).catch(String) });
      } else if (brokenTurns(events) >= 3) {
        await write({ type: "failed" });
      } else {
        await write({ type: "turn" });
        for await (const event of think(events)) await write(event);
        if (events.at(-1)?.type !== "call") await write({ type: "done" });
      }
    }
  }
}

/** How many turns have begun since the last question or result. */
function brokenTurns(events: readonly Event[]): number {
  const start = events.findLastIndex(({ type }) => type === "question" || type === "result");
  return events.slice(start).filter(({ type }) => type === "turn").length;
}

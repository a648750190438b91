/** The 100 users whom a hostile one must not hurt. Any refusal fails the test. */
import { expect } from "vitest";
import type { Probe } from "../../../support/accounting/walk.ts";
import { range } from "../../../support/range.ts";
import type { Harness } from "../../../support/worker/api/harness.ts";
import { calling, followState, getting, lots, pathOf, type Site, User } from "./site.ts";

export const NEIGHBOURS = 100;

/** The network has no delay, so all of a wait is caused by other users. */
export const WAIT_MS_MAX = 1_000;

/** If all arrived sooner, they would exceed their tenant's quota by themselves. */
const ARRIVAL_MS = 3_000;

/** Each follows the lot, reads and bids. Returns the longest wait of any, in ms. */
export async function visitAll(site: Site, isolate: Harness): Promise<number> {
  let amount = 0;
  let longestMs = 0;
  const timed = async <T>(what: string, work: () => Promise<T>): Promise<T> => {
    const since = site.now();
    const late = site.sleep(WAIT_MS_MAX).then(() => Promise.reject(new Error(`${what} took too long`)));
    const result = await Promise.race([work(), late]);
    longestMs = Math.max(longestMs, site.now() - since);
    return result;
  };
  const visit = async (nth: number): Promise<void> => {
    await site.sleep((nth * ARRIVAL_MS) / NEIGHBOURS);
    const user = new User(isolate, `user-${nth}`);
    const follow = [followInSession, followByEvents, followByPolls][nth % 3] ?? followInSession;
    const next = await timed(follow.name, () => follow(user));
    const lot = nth % 10 === 0 ? lots.large : lots.open;
    await timed("a read", () => textOf(user, getting(`${pathOf(lot)}/state`)));
    const bid = ++amount;
    const seeBid = async (): Promise<void> => {
      while (highestIn(await next()) < bid);
    };
    const call = () => textOf(user, calling(`{"amount":${bid}}`, "bid"));
    await Promise.all([timed(`the news of ${follow.name}`, seeBid), timed("a call", call)]);
  };
  await Promise.all(range(0, NEIGHBOURS).map(visit));
  return longestMs;
}

const highestIn = (text: string): number =>
  Math.max(0, ...Array.from(text.matchAll(/"(?:high|amount)":(\d+)/g), ([, amount]) => Number(amount)));

async function textOf(user: User, probe: Probe): Promise<string> {
  const response = await user.send(probe);
  const text = await response.text();
  expect(response.status, text).toBe(200);
  return text;
}

/** Returns a reader's next message. */
type Next = () => Promise<string>;

async function followInSession(user: User): Promise<Next> {
  const socket = await user.connect();
  if (socket === null) throw new Error("a session was refused");
  const frames = new ReadableStream({
    start: (queue) => socket.pipeTo((frame) => (frame === null ? queue.close() : queue.enqueue(frame))),
  });
  socket.send(JSON.stringify(followState(0, lots.open, 1_000_000)));
  const next = messagesOf(frames);
  expect(await next()).toContain("welcome");
  expect(await next()).toContain("following-state");
  return next;
}

async function followByEvents(user: User): Promise<Next> {
  const { status, body } = await user.send(getting(`${pathOf(lots.open)}/state`, "text/event-stream"));
  if (status !== 200 || body === null) throw new Error(`an event stream got ${status}`);
  return messagesOf(body);
}

async function followByPolls(user: User): Promise<Next> {
  let from = "tail";
  const poll = async (waitMs: number): Promise<string> => {
    const path = `/v1/logs/${encodeURIComponent(lots.open)}/records?from=${from}&wait=${waitMs}`;
    const text = await textOf(user, getting(path));
    from = JSON.parse(text).next;
    return text;
  };
  await poll(0);
  return () => poll(20_000);
}

function messagesOf(stream: ReadableStream): Next {
  const reader = stream.getReader();
  return async () => {
    const { done, value } = await reader.read();
    if (done) throw new Error("a reader was ended");
    return Buffer.from(value).toString();
  };
}

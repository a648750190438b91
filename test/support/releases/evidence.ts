/**
 * What a release has answered about the data that it stored. Today's build gets the same requests, and must
 * give the same answers. It may add fields to them.
 */

import { createHash } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import { expect } from "vitest";

export interface Question {
  readonly method: string;
  readonly path: string;
  readonly headers?: Readonly<Record<string, string>>;
  /** It is sent as JSON. */
  readonly body?: unknown;
}

export interface Answer {
  readonly status: number;
  /** The body's JSON, or else its text. */
  // biome-ignore lint/suspicious/noExplicitAny: tests look into whatever came back
  readonly body: any;
  readonly headers: Readonly<Record<string, string>>;
}

/** A request that changes nothing: a read, a repeated write, or a write that is refused. */
export interface Exchange {
  /** What the request shows, such as "records". */
  readonly topic: string;
  /** The log that it is about, if any. */
  readonly log: string | null;
  readonly question: Question;
  readonly answer: Answer;
}

export type Ask = (question: Question) => Promise<Answer>;

/** How data has come into today's build. */
export type Way = "in place" | "restore";

const keptHeaders = ["stream-next-offset", "stream-closed", "stream-ttl", "producer-epoch", "producer-seq"];

/** Asks through `send`, which gets a path and adds the cluster's address and token. */
export const askThrough =
  (send: (path: string, init: RequestInit) => Promise<Response>): Ask =>
  async ({ method, path, headers, body }) => {
    const response = await send(path, {
      method,
      headers: { ...(body === undefined ? {} : { "Content-Type": "application/json" }), ...headers },
      body: body === undefined ? null : JSON.stringify(body),
    });
    const text = await response.text();
    const isJson = text !== "" && /[/+]json/.test(response.headers.get("Content-Type") ?? "");
    return {
      status: response.status,
      body: isJson ? JSON.parse(text) : text,
      headers: Object.fromEntries([...response.headers].filter(([name]) => keptHeaders.includes(name))),
    };
  };

/** The part of an answer that is promised. The wording of an error is not. Long texts become their hash. */
export function essenceOf({ status, body, headers }: Answer): Answer {
  if (status >= 400) return { status, body: { type: body.type }, headers: {} };
  const shorten = (_: string, value: unknown): unknown =>
    typeof value === "string" && value.length > 200
      ? createHash("sha256").update(value).digest("hex")
      : value;
  return { status, body: JSON.parse(JSON.stringify(body, shorten)), headers };
}

/** These fields say when and where a request was served. */
const ofTheMoment = ["index", "term", "cursor"];

/** The fields that a restore may change, by topic: see "What a restore keeps" in docs/guides/backups.md. */
const changedByRestore: Readonly<Record<string, readonly string[]>> = {
  settings: ["archived", "restored"],
  "time to live": ["restored", "timestamp"],
  consumers: ["version", "lease"],
  snapshots: ["timestamp"],
  states: ["epoch"],
};

/** The answer as a pattern, in which these fields are free. A user's own values are compared whole. */
function patternOf(free: readonly string[], { status, body, headers }: Answer): Answer {
  const loosen = (value: unknown): unknown => {
    // An offset of Durable Streams is opaque, and has gained an epoch. The old ones are also sent back.
    if (typeof value === "string" && /^\d{16}_\d{16}$/.test(value)) return expect.stringMatching(`^${value}`);
    if (Array.isArray(value)) return value.map(loosen);
    if (typeof value !== "object" || value === null) return value;
    const kept = Object.entries(value).filter(([name]) => !free.includes(name));
    return Object.fromEntries(
      kept.map(([name, part]) => [name, isUsers(name) ? exactly(part) : loosen(part)]),
    );
  };
  return { status, body: loosen(body), headers: loosen(headers) as Answer["headers"] };
}

const exactly = (value: unknown): unknown =>
  expect.toSatisfy((actual) => isDeepStrictEqual(actual, value), JSON.stringify(value));

const isUsers = (field: string): boolean => ["json", "state", "result", "headers"].includes(field);

/** Fails the running test once for each answer that differs from the release's. */
export async function expectSameAnswers(ask: Ask, exchanges: readonly Exchange[], way: Way): Promise<void> {
  expect(exchanges).not.toEqual([]);
  for (const { topic, question, answer } of exchanges) {
    const free = [...ofTheMoment, ...(way === "in place" ? [] : (changedByRestore[topic] ?? []))];
    const title = `${topic}: ${question.method} ${decodeURIComponent(question.path)}`;
    expect.soft(essenceOf(await ask(question)), title).toMatchObject(patternOf(free, answer));
  }
}

export const partOf = (evidence: readonly Exchange[], log: string): Exchange[] =>
  evidence.filter((exchange) => exchange.log === log);

/** An export has a log's records and producers, but not its settings. */
export const importedPart = (evidence: readonly Exchange[], log: string): Exchange[] =>
  partOf(evidence, log).filter(({ topic }) => topic !== "settings");

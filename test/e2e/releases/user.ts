/** A user of a running cluster, whichever build runs it. */

import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";
import { type Answer, type Ask, askThrough, type Question } from "../../support/releases/evidence.ts";
import type { Account, Order } from "../../support/releases/handlers.ts";
import { PATIENCE_MS } from "../../support/suite/patience.ts";
import { ADMIN_TOKEN, type Running } from "./build.ts";

export const WORKER = "test/e2e/releases/worker/worker.ts";

type Headers = Readonly<Record<string, string>>;

export const logPath = (log: string): string => `/v1/logs/${encodeURIComponent(log)}`;
export const get = (path: string): Question => ({ method: "GET", path });

export const append = (log: string, records: readonly object[], headers: Headers = {}, query = "") =>
  ({
    method: "POST",
    path: `${logPath(log)}/records${query}`,
    headers,
    body: { records },
  }) satisfies Question;

const handledPath = (handler: string, log: string): string =>
  `/v1/handlers/${handler}/logs/${encodeURIComponent(log)}`;

export const getState = (log: string, handler = "ledger"): Question =>
  get(`${handledPath(handler, log)}/state`);

export const call = (log: string, json: Order, id: string, query = "", handler = "ledger"): Question => ({
  method: "POST",
  path: `${handledPath(handler, log)}/calls${query}`,
  headers: { "Idempotency-Key": id },
  body: { json },
});

export const list = (what: "timers" | "dead-letters", log: string, handler = "ledger"): Question =>
  get(`/v1/handlers/${handler}/${what}?log=${encodeURIComponent(log)}`);

/** Repeats `attempt` until it does not throw. Vitest has that too, but `npm run freeze` runs without it. */
export async function eventually<T>(attempt: () => T | Promise<T>): Promise<T> {
  const deadline = performance.now() + PATIENCE_MS;
  for (;;) {
    try {
      return await attempt();
    } catch (error) {
      if (performance.now() > deadline) throw error;
      await setTimeout(50);
    }
  }
}

export class User implements AsyncDisposable {
  readonly cluster: Running;
  readonly ask: Ask;

  readonly #folder: string;

  /** The user's files go into `folder`. */
  constructor(cluster: Running, folder: string) {
    this.cluster = cluster;
    this.#folder = folder;
    this.ask = askThrough((path, init) =>
      fetch(cluster.url + path, {
        ...init,
        headers: { ...init.headers, Authorization: `Bearer ${ADMIN_TOKEN}` },
      }),
    );
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.cluster.stop();
  }

  /** Returns the body of the answer. Throws unless the request succeeds. */
  async send(question: Question): Promise<Answer["body"]> {
    const { status, body } = await this.ask(question);
    assert.ok(status < 300, `${question.method} ${question.path}: ${status} ${JSON.stringify(body)}`);
    return body;
  }

  put(path: string, body: unknown = {}, headers: Headers = {}): Promise<Answer["body"]> {
    return this.send({ method: "PUT", path, body, headers });
  }

  post(path: string, body?: unknown, headers: Headers = {}): Promise<Answer["body"]> {
    return this.send({ method: "POST", path, body, headers });
  }

  async delete(path: string): Promise<void> {
    await this.send({ method: "DELETE", path });
  }

  /** Runs the command line of the cluster's build, and returns its output. Throws unless it succeeds. */
  async run(...args: readonly string[]): Promise<string> {
    const { code, stdout, stderr } = await this.cluster.cli(...args);
    assert.equal(code, 0, `timberline ${args.join(" ")}: ${stdout}${stderr}`);
    return stdout;
  }

  /** Returns the path of the new backup. */
  async backUp(): Promise<string> {
    const path = join(this.#folder, `${randomUUID()}.backup`);
    await this.run("backup", path);
    return path;
  }

  /** Returns the path of the new export. */
  async export(log: string): Promise<string> {
    const path = join(this.#folder, `${randomUUID()}.ndjson`);
    await this.run("export", log, "--output", path);
    return path;
  }

  /** Appends orders to a log, and waits until its handler is past them. */
  async order(log: string, ...orders: readonly Order[]): Promise<void> {
    const records = orders.map((json) => ({ json }));
    const { end } = await this.send(append(log, records));
    await eventually(async () => assert.ok((await this.send(getState(log))).position >= end, `${log} lags`));
  }

  async account(log: string, handler = "ledger"): Promise<Account> {
    return (await this.send(getState(log, handler))).state;
  }

  async values(log: string): Promise<unknown[]> {
    const { records } = await this.send(get(`${logPath(log)}/records`));
    return records.map(({ json }: { json: unknown }) => json);
  }

  async letters(log: string, handler = "ledger"): Promise<{ error: string }[]> {
    return (await this.send(list("dead-letters", log, handler))).dead_letters;
  }

  async timers(log: string): Promise<{ name?: string | null; due_at: number }[]> {
    return (await this.send(list("timers", log))).timers;
  }
}

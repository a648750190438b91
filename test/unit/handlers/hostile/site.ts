/** An auction with default options, on real nodes and Workers in simulated time. Its users share `lots/`. */
import { onTestFinished, vi } from "vitest";
import * as z from "zod";
import type { HandlerContext, HandlerRecord } from "../../../../src/handlers/runner/definition.ts";
import type { Permissions } from "../../../../src/protocol/auth/grant.ts";
import { AFTER_KEYS } from "../../../../src/store/map/keys.ts";
import { type SimulatedSocket, socketIn } from "../../../simulation/platform/socket.ts";
import type { Probe } from "../../../support/accounting/walk.ts";
import { other, setUp } from "../../../support/handlers/api/call-fixture.ts";
import { storedMap } from "../../../support/node/database/stored.ts";
import type { Harness } from "../../../support/worker/api/harness.ts";

export const HANDLER = "other";
export const HOSTILE = "mallory";

/** Everybody bids for `open`. The state of `large` has 120 kB. */
export const lots = { open: "lots/open", large: "lots/large" } as const;

export const pathOf = (log: string): string => `/v1/handlers/${HANDLER}/logs/${encodeURIComponent(log)}`;

export const followState = (reader: number, log: string, credit = 8_000) =>
  ({ kind: "follow-state", reader, handler: HANDLER, log, credit }) as const;

export const getting = (path: string, Accept = "application/json"): Probe => ({
  method: "GET",
  path,
  headers: { Accept },
});

export const calling = (json: string, id: string): Probe => ({
  method: "POST",
  path: `${pathOf(lots.open)}/calls`,
  headers: { "Content-Type": "application/json", "Idempotency-Key": id },
  body: `{"json":${json}}`,
});

/** A browser that has signed in. */
export class User {
  readonly #isolate: Harness;
  readonly #name: string;

  constructor(isolate: Harness, name: string) {
    this.#isolate = isolate;
    this.#name = name;
  }

  send({ method, path, headers, body }: Probe): Promise<Response> {
    const init = { headers: { ...headers, User: this.#name }, body: body ?? null };
    return this.#isolate.request(method, path, init);
  }

  /** Returns null if the session is refused. */
  async connect(): Promise<SimulatedSocket | null> {
    return socketIn(await this.send({ ...getting("/v1/sessions"), headers: { Upgrade: "websocket" } }));
  }
}

function authorize({ headers }: Request): Permissions | null {
  const subject = headers.get("User");
  return subject ? { subject, actions: ["call", "state", "read"], prefix: "lots/" } : null;
}

function auction({ json }: HandlerRecord<{ amount: number }>, { state, log }: HandlerContext): void {
  const lot = state as { high: number; text: string };
  lot.high = Math.max(lot.high, json.amount);
  if (log === lots.large) lot.text = "x".repeat(120_000);
}

export type Site = Awaited<ReturnType<typeof openSite>>;

export async function openSite() {
  // The pings of event streams would otherwise follow the real clock.
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "setInterval", "clearInterval"] });
  onTestFinished(() => void vi.useRealTimers());
  const schema = { runs: 0 };
  const counted = (value: unknown): unknown => {
    schema.runs += 1;
    return value;
  };
  const bid = z.preprocess(counted, z.object({ amount: z.int(), note: z.unknown().optional() }));
  const expose = { call: bid, state: ["high", "text"] };
  const definition = other(auction, { logs: "lots/*", state: { high: 0, text: "" }, expose });
  const { app, api, call } = await setUp({}, definition);
  for (const log of Object.values(lots)) await call({ amount: 0 }, "open", pathOf(log));
  return {
    schema,
    now: () => app.now,
    newIsolate: () => api.within("", { authorize }),
    sleep(ms: number): Promise<void> {
      // A long run must not keep every request in memory.
      api.nodes.asked.length = 0;
      return api.nodes.world.sleep(ms);
    },
    /** Leaves one node for all sockets. Otherwise a user would have to fill three. */
    narrow(): void {
      for (const node of ["main/2", "main/3"]) api.nodes.socketFaults.set(node, 429);
    },
    storedBytes(): number {
      const entries = [...storedMap(app.cluster.machine(app.leader()).database).scan("", AFTER_KEYS)];
      return entries.reduce((sum, [key, value]) => sum + key.length + value.length, 0);
    },
    async refusedUsers(): Promise<readonly string[]> {
      const { json } = await api.send("GET", "/v1/cluster/tenants/lots%2F");
      return json.refused_subjects.map(({ subject }: { subject: string }) => subject);
    },
  };
}

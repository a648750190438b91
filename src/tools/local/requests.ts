/**
 * Plain HTTP requests that control a local cluster: its nodes, the strict runtime and the simulated distance.
 */
import { setTimeout } from "node:timers/promises";
import type { Leadership } from "../../client/cluster.ts";
import { DISTANCE_PATH, type RegionFault } from "../distance/protocol.ts";
import { type BilledUsage, CONTROL_PATH, type Conditions } from "../strict/rules.ts";

/** The timeout of one attempt. It is longer than the server spends looking for a leader. */
const ATTEMPT_TIMEOUT_MS = 30_000;
const RETRY_FOR_MS = 60_000;
const PAUSE_MS = 50;

/** The header that carries a token; no header if there is no token. */
export function bearerHeaders(token: string | undefined): Headers {
  return token === undefined ? {} : { Authorization: `Bearer ${token}` };
}

/**
 * Retries a request until it succeeds, so it must be idempotent. Returns the response's JSON, or undefined
 * for an empty body. Throws if the cluster refuses the request, or after a minute.
 */
export async function fetchUntilOk<T>(url: URL, init: RequestInit = {}): Promise<T> {
  const deadline = performance.now() + RETRY_FOR_MS;
  for (;;) {
    const { status, text } = await tryFetch(url, init, AbortSignal.timeout(ATTEMPT_TIMEOUT_MS));
    if (status >= 200 && status < 300) return (text === "" ? undefined : JSON.parse(text)) as T;
    // A timeout (408) and overload (429) are temporary, so they are retried.
    const isRefused = status >= 400 && status < 500 && status !== 408 && status !== 429;
    if (isRefused || performance.now() > deadline)
      throw new Error(problemIn(text) ?? `${url.pathname}: ${status} ${text}`);
    await setTimeout(PAUSE_MS);
  }
}

/** The `detail` of a problem response, or undefined if the body is something else. */
function problemIn(text: string): string | undefined {
  try {
    return (JSON.parse(text) as { readonly detail?: string }).detail;
  } catch {
    return undefined;
  }
}

/** Sends a request once. The status is 0 if there was no answer. */
export async function tryFetch(url: URL, init: RequestInit, signal: AbortSignal) {
  try {
    const response = await fetch(url, { ...init, signal });
    return { status: response.status, text: await response.text() };
  } catch (error) {
    return { status: 0, text: String(error) };
  }
}

/** Sends a request once, and returns the JSON of the answer. Throws if it is refused. */
export async function askOnce<T>(url: URL, token: string | undefined, init: RequestInit): Promise<T> {
  const response = await fetch(url, { ...init, headers: bearerHeaders(token) });
  const text = await response.text();
  if (!response.ok) throw new Error(`${url.pathname} answered ${response.status}.`);
  return JSON.parse(text) as T;
}

const POLL_MS = 20;
const LEADER_TIMEOUT_MS = 30_000;

type Headers = Readonly<Record<string, string>>;

/** Waits for a leader, and returns it. `query` may choose a shard. Throws if that takes too long. */
export async function currentLeader(url: string, headers: Headers = {}, query = ""): Promise<Leadership> {
  const deadline = performance.now() + LEADER_TIMEOUT_MS;
  while (performance.now() < deadline) {
    const status = new URL(`${url}/v1/cluster${query}`);
    const { leader, term } = await fetchUntilOk<{ leader: number | null; term: number }>(status, { headers });
    if (leader !== null) return { leader, term };
    await setTimeout(POLL_MS);
  }
  throw new Error(`The cluster had no leader for ${LEADER_TIMEOUT_MS} ms`);
}

/** Crashes a node of a local cluster: it loses its memory, and its requests are cut off. */
export function crashNode(url: string, node: number, headers: Headers = {}): Promise<void> {
  return fetchUntilOk(new URL(`${url}/v1/local/nodes/${node}/abort`), { method: "POST", headers });
}

/** Crashes the leader of a local cluster. Returns which node it was. */
export async function crashLeader(url: string, headers: Headers = {}): Promise<Leadership> {
  const leadership = await currentLeader(url, headers);
  await crashNode(url, leadership.leader, headers);
  return leadership;
}

/** Hands leadership to a node. Resolves once it leads. */
export async function moveLeadership(url: string, node: number, headers: Headers = {}): Promise<void> {
  await fetchUntilOk(new URL(`${url}/v1/cluster/leader`), {
    method: "POST",
    headers: { ...headers, "Content-Type": "application/json" },
    body: JSON.stringify({ node }),
  });
}

/** A client for the control routes of a simulation layer. Every route responds with the layer's `State`. */
abstract class Control<State> {
  protected abstract readonly path: string;
  readonly #url: string;
  readonly #token: string | undefined;

  /** `token` is the admin token, if the cluster has one. */
  constructor(url: string, token?: string) {
    this.#url = url;
    this.#token = token;
  }

  protected ask(method: string, route: string, body: string | null = null): Promise<State> {
    return askOnce(new URL(this.path + route, this.#url), this.#token, { method, body });
  }
}

/** Controls the strict runtime under a local cluster. Its requests are not billed, and wake no object. */
export class Platform extends Control<BilledUsage> {
  protected readonly path = CONTROL_PATH;

  usage(): Promise<BilledUsage> {
    return this.ask("GET", "usage");
  }

  /** Sets all of the usage to 0, which restores the budgets. */
  async beginDay(): Promise<void> {
    await this.ask("DELETE", "usage");
  }

  /** Replaces all conditions. */
  async set(conditions: Conditions): Promise<void> {
    await this.ask("PUT", "conditions", JSON.stringify(conditions));
  }

  /**
   * Resets the objects as a deployment of new code does: one after the other, in the order of their first
   * start.
   */
  async update(apartMs: number): Promise<void> {
    await this.ask("POST", "update", String(apartMs));
  }

  /** Gives the object of this name, such as `main/1`, a second instance at its next event. */
  async move(name: string): Promise<void> {
    await this.ask("POST", "move", name);
  }
}

/**
 * Controls the simulated distance of a local cluster whose variable `TIMBERLINE_DISTANT` is "on". A restart
 * of the process forgets it all.
 */
export class Distance extends Control<{ readonly calls: Record<string, number> }> {
  protected readonly path = DISTANCE_PATH;

  async fault(region: string, fault: RegionFault): Promise<void> {
    await this.ask("PUT", `faults/${region}`, fault);
  }

  /** Ends a fault, and delivers the messages that it was holding. */
  async heal(region: string): Promise<void> {
    await this.ask("DELETE", `faults/${region}`);
  }

  /** Restarts all objects of a region. */
  async restart(region: string): Promise<void> {
    await this.ask("POST", `restart/${region}`);
  }

  /**
   * `scale` multiplies all delays by `factor`, and `jitter` multiplies each by a random number between 1 and
   * `factor`. The maximum factor is 3.
   */
  async set(name: "scale" | "jitter", factor: number): Promise<void> {
    await this.ask("PUT", name, String(factor));
  }

  /** From now on, each object takes `ms` to start, up to 10,000. */
  async slowStarts(ms: number): Promise<void> {
    await this.ask("PUT", "start", String(ms));
  }

  /** From now on, each round trip to any region takes `ms` longer, up to 10,000. */
  async slowLinks(ms: number): Promise<void> {
    await this.ask("PUT", "delay", String(ms));
  }

  /** Makes new sockets within a region cheap enough for thousands. Faults no longer reach them. */
  async useDirectSockets(): Promise<void> {
    await this.ask("PUT", "direct-sockets");
  }

  /** The RPCs to objects so far, by the path of their URL. */
  async calls(): Promise<Record<string, number>> {
    return (await this.ask("GET", "")).calls;
  }
}

import type { Context } from "hono";
import type { AppEnv } from "../../http/env.ts";
import { Problem } from "../../http/problem.ts";
import { clusterNameIn } from "../../http/scope.ts";
import { limitReached } from "../../routing/attempts.ts";
import type { Api } from "../../routing/visit.ts";
import { callOf } from "../../routing/world.ts";
import { askDeliverer, delivererPaths } from "../../transport/deliverer.ts";
import { TransportError } from "../../transport/transport-error.ts";
import { REQUEST_TIMEOUT_MS } from "../request.ts";
import type { CallerKeys } from "./keyring.ts";
import { readByStranger } from "./request.ts";

/** How old the keys of a request without a valid token may be, ms. For this long, an isolate may not know a new key. */
const keptMs = 60_000;

/** How soon a cluster that had no secret is asked again, ms: a worker may have claimed since. */
const noSecretMs = 1_000;

const noKeys: CallerKeys = { published: [], secret: null };

/**
 * The keys of clusters, as this isolate last saw them. Anyone may ask for them, so that wakes no node, and the object that has them only
 * once a minute.
 */
export class KnownKeys {
  readonly #api: Api;
  readonly #known = new Map<string, { readonly keys: CallerKeys; readonly at: number }>();

  constructor(api: Api) {
    this.#api = api;
  }

  /** The keys of the cluster in the path, at most `ageMs` old. A cluster that is not there has none. Throws the problem `timeout`. */
  async of(c: Context<AppEnv>, ageMs: number = keptMs): Promise<CallerKeys> {
    const cluster = clusterNameIn(c);
    const now = this.#api.world.now();
    const known = this.#known.get(cluster);
    if (known !== undefined && now < known.at + ageMs) return known.keys;
    // Meanwhile other requests get what is known.
    if (known !== undefined) this.#known.set(cluster, { ...known, at: now });
    return readByStranger(this.#ask(c, cluster, now), noKeys);
  }

  /** The secret of worker tokens; null: there is no such token yet. */
  async secret(c: Context<AppEnv>): Promise<string | null> {
    return (await this.of(c)).secret ?? (await this.of(c, noSecretMs)).secret;
  }

  /** The keys may have changed just now. */
  forget(c: Context<AppEnv>): void {
    this.#known.delete(clusterNameIn(c));
  }

  async #ask(c: Context<AppEnv>, name: string, now: number): Promise<CallerKeys> {
    const call = callOf(c, this.#api.world, REQUEST_TIMEOUT_MS);
    const cluster = await this.#api.directory.resolveForAnyone(call, name, now);
    try {
      const { DELIVERERS: deliverers } = c.env;
      const answer = await askDeliverer(deliverers, cluster, delivererPaths.keys, null, REQUEST_TIMEOUT_MS);
      if (!answer.ok) throw new TransportError(`the deliverer of ${name} gives no keys`);
      const keys = await answer.json<CallerKeys>();
      this.#known.set(name, { keys, at: now });
      return keys;
    } catch (cause) {
      if (!(cause instanceof TransportError)) throw cause;
      if (cause.limit !== undefined) throw limitReached(cause.limit);
      throw new Problem("timeout", "The keys of the subscriptions could not be read in time.", { cause });
    }
  }
}

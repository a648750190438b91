import { DurableObject } from "cloudflare:workers";
import { isInUse } from "../protocol/http/cluster-name.ts";
import { Alarm } from "../protocol/platform/alarm.ts";
import type { Env } from "../protocol/platform/env.ts";
import { declarations } from "../protocol/subscriptions/declarations.ts";
import { dispatcherPaths } from "../protocol/transport/dispatcher.ts";
import { tenantQuotaOf } from "../protocol/transport/rate-limiter.ts";
import { ownCalls } from "../routing/isolate.ts";
import { backendOf } from "../routing/subscription-store.ts";
import type { StorageKey } from "./host.ts";
import type { Subscriptions } from "./subscriptions.ts";

/** How late an alarm may be before it counts as lost, ms. */
const alarmLostAfterMs = 2_000;
const CLUSTER = "cluster";
/** This key is stored when the alarm is set, and removed when an alarm finds no more work. It outlasts a lost alarm. */
const ARMED = "armed";

/**
 * Serves and delivers the subscriptions of one cluster, and is named after it. It stores only an alarm, a few values (`StorageKey`),
 * and the keys. Everything else is replicated in the cluster. Without work it has no alarm, and costs nothing.
 *
 * Once `CLUSTER` names another cluster, it does nothing: it would deliver that cluster's wakes a second time. If the name comes
 * back, the next request starts its work again.
 */
export class TimberlineDispatcher extends DurableObject<Env> {
  readonly #alarm: Alarm;
  #subscriptions: Subscriptions | null = null;
  #isFiring = false;
  /** Whether this instance has asked for an alarm since the last alarm began to run. */
  #hasArmed = false;

  constructor(ctx: DurableObjectState, env: Env) {
    super(ctx, env);
    this.#alarm = new Alarm((at) => void ctx.storage.setAlarm(at), alarmLostAfterMs);
    void ctx.blockConcurrencyWhile(async () => this.#alarm.loaded(await ctx.storage.getAlarm()));
  }

  override async fetch(request: Request): Promise<Response> {
    const erases = new URL(request.url).pathname === dispatcherPaths.erase;
    if (erases && !this.#isInUse) return this.ctx.storage.deleteAll().then(() => new Response(null));
    if (erases || !this.#isInUse) return Response.json(null, { status: 503 });
    await this.#replaceLostAlarm();
    return (await this.#served()).serve(request);
  }

  /**
   * The platform gives up on an alarm after six retries, as during a limit of the account. After that, only a request can start
   * the work again.
   */
  async #replaceLostAlarm(): Promise<void> {
    if (this.#isFiring || this.ctx.storage.kv.get(ARMED) === undefined) return;
    const at = await this.ctx.storage.getAlarm();
    this.#alarm.loaded(at);
    this.#alarm.ensure(at ?? Date.now(), Date.now());
  }

  /** Its cluster's name. It is missing only in an alarm that has outlived the data, before the compatibility date 2026-02-24. */
  get #cluster(): string {
    return this.ctx.id.name ?? this.ctx.storage.kv.get<string>(CLUSTER) ?? "";
  }

  get #isInUse(): boolean {
    return isInUse(this.env, this.#cluster);
  }

  override async alarm(): Promise<void> {
    if (!this.#isInUse) return;
    this.#alarm.fired();
    this.#hasArmed = false;
    this.#isFiring = true;
    try {
      await (await this.#served()).run();
    } finally {
      this.#isFiring = false;
    }
    const { kv } = this.ctx.storage;
    if (!this.#hasArmed && kv.get(ARMED) !== undefined) kv.delete(ARMED);
  }

  /** Loads the code of the subscriptions on first use, so that a new isolate starts faster. */
  async #served(): Promise<Subscriptions> {
    const { Subscriptions } = await import("./subscriptions.ts");
    if (this.#subscriptions !== null) return this.#subscriptions;
    const cluster = this.#cluster;
    const { api, begin } = ownCalls(this.ctx.id, this.env);
    const { now, random } = api.world;
    const arm = (at: number): void => this.#arm(cluster, at);
    const { kv } = this.ctx.storage;
    const save = (name: StorageKey, text: string): void => kv.put(name, text);
    const saved = (name: StorageKey): string | null => kv.get<string>(name) ?? null;
    const host = { now, random, arm, save, saved };
    this.#subscriptions = new Subscriptions(
      backendOf(api, begin),
      host,
      tenantQuotaOf(this.env),
      declarations,
    );
    return this.#subscriptions;
  }

  /** Sets the alarm, and stores the cluster's name: in an alarm, an object does not know its own name. */
  #arm(cluster: string, at: number): void {
    const { kv } = this.ctx.storage;
    if (kv.get<string>(CLUSTER) !== cluster) kv.put(CLUSTER, cluster);
    if (!this.#hasArmed && kv.get(ARMED) === undefined) kv.put(ARMED, true);
    this.#hasArmed = true;
    this.#alarm.ensure(at, Date.now());
  }
}

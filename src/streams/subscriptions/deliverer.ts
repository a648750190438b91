import { DurableObject } from "cloudflare:workers";
import type { Env } from "../../http/env.ts";
import { Alarm } from "../../node/object/alarm.ts";
import { settle } from "../../routing/deletion.ts";
import { ownCalls } from "../../routing/isolate.ts";
import { delivererPaths } from "../../transport/deliverer.ts";
import { tenantShareOf } from "../../transport/pace.ts";
import type { Note } from "./registry.ts";
import { backingOf } from "./store.ts";
import type { Subscriptions } from "./subscriptions.ts";

/** How late an alarm may be before it counts as lost, ms. */
const alarmLostAfterMs = 2_000;
const CLUSTER = "cluster";
const SETTLES = "settles";
/** This key is stored when the alarm is set, and removed when an alarm finds no more work. It outlasts a lost alarm. */
const ARMED = "armed";

/** How often the deliverer checks that a deletion of the cluster, or its undoing, is complete, ms. */
const settleMs = 10_000;
/** How long these checks go on, ms. The Worker that began the change has at most a minute. */
const settlesForMs = 70_000;

/** A deletion of the cluster, or its undoing, that a Worker has announced. */
interface Change {
  /** The cluster's version in the catalogue before the change. */
  readonly version: number;
  /** When the checks end, ms since the epoch. */
  readonly until: number;
}

/**
 * Serves and delivers the subscriptions of one cluster, and is named after it. It stores only an alarm, a few notes (`Note`),
 * and the keys. Everything else is replicated in the cluster. Without work it has no alarm, and costs nothing.
 */
export class TimberlineDeliverer extends DurableObject<Env> {
  readonly #alarm: Alarm;
  #subscriptions: Subscriptions | null = null;
  #isRinging = false;
  /** Whether this instance has asked for an alarm since the last alarm began to run. */
  #hasArmed = false;

  constructor(ctx: DurableObjectState, env: Env) {
    super(ctx, env);
    this.#alarm = new Alarm((at) => void ctx.storage.setAlarm(at), alarmLostAfterMs);
    void ctx.blockConcurrencyWhile(async () => this.#alarm.loaded(await ctx.storage.getAlarm()));
  }

  override async fetch(request: Request): Promise<Response> {
    const { pathname } = new URL(request.url);
    if (pathname === delivererPaths.forget) return this.#forgetIfFinal(await request.json());
    await this.#replaceLostAlarm();
    if (pathname === delivererPaths.settle) return this.#settleLater(await request.json());
    return (await this.#served()).serve(request);
  }

  /**
   * The platform gives up on an alarm after six retries, as during a limit of the account. After that, only a request can start
   * the work again.
   */
  async #replaceLostAlarm(): Promise<void> {
    if (this.#isRinging || this.ctx.storage.kv.get(ARMED) === undefined) return;
    const at = await this.ctx.storage.getAlarm();
    this.#alarm.loaded(at);
    this.#alarm.ensure(at ?? Date.now(), Date.now());
  }

  /**
   * Deletes the data. The alarm is deleted with the data, never earlier, because only the alarm would remove leftover data. Work
   * that is still under way may set the alarm once more. That alarm then finds that the cluster is deleted.
   */
  async #forget(): Promise<void> {
    this.#subscriptions = null;
    await this.ctx.storage.deleteAll();
    this.#alarm.rang();
    this.#hasArmed = false;
  }

  /** Deletes the data, unless a Worker may be undoing the deletion with this version. The alarm then looks again. */
  async #forgetIfFinal(version: number): Promise<Response> {
    if ((this.#change?.version ?? 0) < version) await this.#forget();
    return new Response(null);
  }

  /** The note and the alarm are durable before the Worker gets its answer, and so before the cluster is deleted. */
  #settleLater(version: number): Response {
    const newest = Math.max(version, this.#change?.version ?? 0);
    this.ctx.storage.kv.put<Change>(SETTLES, { version: newest, until: Date.now() + settlesForMs });
    this.#arm(this.#cluster, Date.now() + settleMs);
    return new Response(null);
  }

  /** Returns whether the cluster is deleted. */
  async #settle(): Promise<boolean> {
    this.#arm(this.#cluster, Date.now() + settleMs);
    const { api, begin } = ownCalls(this.ctx.id, this.env);
    try {
      const deletion = await settle(api, begin(), this.#cluster);
      // The note is read only now, because another change may have been announced meanwhile.
      const isOver = Date.now() > (this.#change?.until ?? 0);
      if (deletion !== null) await (isOver ? this.#forget() : this.#forgetIfFinal(deletion));
      else if (isOver) this.ctx.storage.kv.delete(SETTLES);
      return deletion !== null;
    } catch (error) {
      console.error("a deletion is tried again:", error);
      return false;
    }
  }

  get #change(): Change | undefined {
    return this.ctx.storage.kv.get<Change>(SETTLES);
  }

  get #cluster(): string {
    const cluster = this.ctx.id.name ?? this.ctx.storage.kv.get<string>(CLUSTER);
    if (cluster === undefined) throw new Error("a deliverer does not know its cluster");
    return cluster;
  }

  override async alarm(): Promise<void> {
    this.#alarm.rang();
    this.#hasArmed = false;
    this.#isRinging = true;
    try {
      await this.#work();
    } finally {
      this.#isRinging = false;
    }
    const { kv } = this.ctx.storage;
    if (!this.#hasArmed && kv.get(ARMED) !== undefined) kv.delete(ARMED);
  }

  async #work(): Promise<void> {
    // Before the compatibility date 2026-02-24, an alarm outlives the data.
    if (this.ctx.storage.kv.get(CLUSTER) === undefined) return;
    if (this.#change !== undefined && (await this.#settle())) return;
    await (await this.#served()).run();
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
    const note = (name: Note, text: string): void => kv.put(name, text);
    const noted = (name: Note): string | null => kv.get<string>(name) ?? null;
    const around = { now, random, arm, note, noted };
    this.#subscriptions = new Subscriptions(backingOf(api, cluster, begin), around, tenantShareOf(this.env));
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

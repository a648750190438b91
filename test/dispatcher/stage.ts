import { expect, vi } from "vitest";
import { decodeRecords, encodeRecords } from "../../src/core/log/records.ts";
import { appendCommand, createCommand } from "../../src/core/log/state.ts";
import { Subscriptions } from "../../src/dispatcher/subscriptions.ts";
import { subscriptionInput } from "../../src/protocol/subscriptions/configuration.ts";
import type { Declaration } from "../../src/protocol/subscriptions/declarations.ts";
import type {
  HandlerOperation,
  Operation,
  OperationReply,
} from "../../src/protocol/subscriptions/operation.ts";
import type { Subscription } from "../../src/protocol/subscriptions/state.ts";
import { type Backend, Store } from "../../src/routing/subscription-store.ts";
import { MemoryBackend } from "./memory-backend.ts";

export const STREAM_ROOT = "https://server.example/v1/stream";

const patience = { timeout: 20_000, interval: 2 };
const utf8 = { encode: new TextEncoder(), decode: new TextDecoder() };

/** The dispatcher with its alarm, and a cluster behind it. The test controls the time. */
export class Stage<B extends Backend = MemoryBackend> {
  readonly backend: B;
  /** Later than the real present, by which the expiry of tokens is checked. */
  now = 4_000_000_000_000;
  /** The quota of a tenant in the next instance of the object. */
  quota = 0.25;
  /** The handlers in the code of the next instance. */
  handlers: readonly Declaration[] = [];
  alarmAt: number | null = null;
  readonly storage = new Map<string, string>();
  readonly #instances: object[] = [];
  subscriptions: Subscriptions;

  constructor(backend?: B) {
    this.backend = (backend ?? new MemoryBackend()) as B;
    this.subscriptions = this.#object();
  }

  /** The object loses its memory, even in the middle of its work; its alarm stays. */
  evict(): void {
    this.#instances.length = 0;
    this.subscriptions = this.#object();
  }

  /** Another instance of the object, while the old one still runs. */
  successor(): Subscriptions {
    return this.#object();
  }

  #object(): Subscriptions {
    const instance = {};
    this.#instances.push(instance);
    return new Subscriptions(
      this.backend,
      {
        now: () => this.now,
        random: () => 0.5,
        save: (name, text) => {
          // A dead instance of the object writes nothing.
          if (this.#instances.includes(instance)) this.storage.set(name, text);
        },
        saved: (name) => this.storage.get(name) ?? null,
        arm: (at) => {
          // A dead instance of the object sets no alarm.
          if (this.#instances.includes(instance))
            this.alarmAt = Math.min(Math.max(at, this.now), this.alarmAt ?? Number.POSITIVE_INFINITY);
        },
      },
      this.quota,
      this.handlers,
    );
  }

  /** `SubscriptionDelays` as JSON. */
  get delays(): string {
    return this.storage.get("delays") ?? "";
  }

  /** The alarm fires, at its time or, if that has passed, now. */
  async fireAlarm(): Promise<void> {
    expect(this.alarmAt).not.toBeNull();
    this.now = Math.max(this.now, this.alarmAt ?? 0);
    this.alarmAt = null;
    await this.subscriptions.run();
  }

  /** Lets `ms` pass; alarms fire when they are due. */
  async pass(ms: number): Promise<void> {
    const end = this.now + ms;
    while (this.alarmAt !== null && this.alarmAt <= end) await this.fireAlarm();
    this.now = end;
  }

  /** Alarms fire, whenever they are set, until `body` no longer throws. */
  async until<T>(body: () => T | Promise<T>): Promise<T> {
    return vi.waitFor(async () => {
      if (this.alarmAt !== null && this.alarmAt <= this.now) await this.fireAlarm();
      return body();
    }, patience);
  }

  /** By default a creator pays for its creation, and the owner of the cluster for all else. */
  operate(
    operation: Operation | HandlerOperation,
    tenant = "prefix" in operation ? operation.prefix : "",
  ): Promise<OperationReply> {
    return this.subscriptions.operate({ ...operation, tenant });
  }

  /** Creates a subscription with this body. */
  put(id: string, body: Readonly<Record<string, unknown>>, prefix = ""): Promise<OperationReply> {
    const { configuration, acks } = subscriptionInput.parse({ lease_ttl_ms: 10_000, ...body });
    return this.operate({ kind: "put", id, prefix, configuration, streamRoot: STREAM_ROOT, acks });
  }

  /** The subscription as it is replicated. */
  async stored(id: string): Promise<Subscription> {
    const stored = await new Store(this.backend).get(id);
    if (stored === null) throw new Error(`there is no subscription ${id}`);
    return stored.subscription;
  }

  /** Creates a stream, and reports it as its leader would. */
  async create(path: string): Promise<void> {
    await this.backend.command(createCommand(path));
    this.subscriptions.notify([path]);
  }

  /** Appends a record without reporting it. Creates the stream if it does not exist. */
  async appendSilently(path: string): Promise<void> {
    await this.backend.command(createCommand(path));
    const records = encodeRecords([{ format: "json", headers: [], value: utf8.encode.encode("1") }]);
    const outcome = await this.backend.command(appendCommand(path, { count: 1, records }));
    expect(outcome.kind).toBe("appended");
  }

  async append(path: string): Promise<void> {
    await this.appendSilently(path);
    this.subscriptions.notify([path]);
  }

  /** The records of a stream, as JSON. */
  async records(path: string): Promise<readonly unknown[]> {
    const limits = { until: null, recordsMax: 1_000, bytesMax: 1_000_000, waitMs: 0 };
    const page = await this.backend.query({ kind: "page", name: path, from: { at: "earliest" }, ...limits });
    if (page.kind !== "page") return [];
    return page.batches
      .flatMap(({ records }) => decodeRecords(records))
      .map(({ value }) => JSON.parse(utf8.decode.decode(value)));
  }
}

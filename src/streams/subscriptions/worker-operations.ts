import type * as z from "../../http/zod.ts";
import type { Keyring } from "./keyring.ts";
import type { Look } from "./links.ts";
import {
  type AckOperation,
  notFound,
  type Operation,
  type OperationReply,
  type ReleaseOperation,
  refusalReply,
  replyOf,
} from "./operation.ts";
import type { ackOutput, claimOutput } from "./output.ts";
import type { Registry } from "./registry.ts";
import type { Subscription } from "./state.ts";
import type { StreamLookup } from "./stream-lookup.ts";
import { mintToken, tokenFault } from "./tokens.ts";
import { currentStreams } from "./view.ts";
import { isStopped } from "./wake-transitions.ts";
import { acked, claimed, refused, released, wrongType } from "./worker-transitions.ts";

type ClaimOperation = Extract<Operation, { readonly kind: "claim" }>;

const noLook: Look = { ends: new Map(), found: [], isWhole: false, linksMax: 0 };

/** The requests of workers: to claim work, to acknowledge or extend it, and to release it (Durable Streams §7). */
export class Workers {
  readonly #registry: Registry;
  readonly #streams: StreamLookup;
  readonly #keys: Keyring;

  constructor(registry: Registry, streams: StreamLookup, keys: Keyring) {
    this.#registry = registry;
    this.#streams = streams;
    this.#keys = keys;
  }

  /** Leases the wake in flight, or a new one, to a worker (§7.2). */
  async claim({ id, worker }: ClaimOperation, payer: string): Promise<OperationReply> {
    let look = noLook;
    const transition = await this.#registry.change(id, async (subscription, now) => {
      look = subscription.wake?.lease ? noLook : await this.#lookAll(subscription, payer);
      return claimed(subscription, worker, look, newWakeId(), now);
    });
    if (transition?.refusal === null) return this.#claimReply(transition.subscription, look, payer);
    return refusalReply(transition?.refusal ?? notFound(id));
  }

  /** Moves cursors, and extends or ends the lease (§7.1, §7.2). */
  async ack({ kind, id, token, ref, ...progress }: AckOperation, payer: string): Promise<OperationReply> {
    const { acks, isDone } = progress;
    const type = kind === "callback" ? "webhook" : "pull-wake";
    const transition = await this.#registry.change(id, async (subscription, now, random) => {
      if (subscription.configuration.type !== type) return wrongType(subscription);
      const fault = await tokenFault(token, this.#keys.secret(), subscription, ref);
      if (fault !== null) return refused(subscription, fault);
      const look = acks.length === 0 && !isDone ? noLook : await this.#lookAll(subscription, payer);
      return acked(subscription, ref, progress, look, { wakeId: newWakeId(), now, random });
    });
    return replyOf(id, transition, ({ wake, retry }) => {
      const hasNext = wake !== null || (retry !== null && !isStopped(retry));
      const body: z.infer<typeof ackOutput> = { ok: true, next_wake: isDone && hasNext };
      return { status: 200, body };
    });
  }

  /** Releases a claimed wake (§7.2). */
  async release({ id, token, ref }: ReleaseOperation, payer: string): Promise<OperationReply> {
    const transition = await this.#registry.change(id, async (subscription, now, random) => {
      const fault = await tokenFault(token, this.#keys.secret(), subscription, ref);
      if (fault !== null) return refused(subscription, fault);
      const look = await this.#lookAll(subscription, payer);
      return released(subscription, ref, look, { wakeId: newWakeId(), now, random });
    });
    return replyOf(id, transition);
  }

  async #claimReply(subscription: Subscription, { ends }: Look, payer: string): Promise<OperationReply> {
    const { generation, wake, configuration } = subscription;
    if (wake === null) throw new Error("a claim has no wake");
    const token = await mintToken(subscription, this.#keys.secret(), payer);
    const streams = currentStreams(subscription, ends);
    const { leaseTtlMs: lease_ttl_ms } = configuration;
    const body: z.infer<typeof claimOutput> = { wake_id: wake.id, generation, token, streams, lease_ttl_ms };
    return { status: 200, body };
  }

  /**
   * Looks at the linked streams, and at streams with news that are not linked yet. The news is kept until the subscription is
   * idle again.
   */
  #lookAll(subscription: Subscription, payer: string): Promise<Look> {
    return this.#streams.look(subscription, this.#registry.find(subscription.id)?.news ?? new Set(), payer);
  }
}

/** A wake's id is never repeated, and can't be guessed. */
export function newWakeId(): string {
  return `w_${crypto.randomUUID()}`;
}

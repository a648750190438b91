import { SUBSCRIPTION_PREFIX } from "../../log/limits.ts";
import type { Document } from "../../log/view.ts";
import { decodeSubscription, encodeSubscription } from "./codec.ts";
import type { Documents } from "./documents.ts";
import type { Subscription } from "./state.ts";

/** A replicated subscription, and the version that its next write expects. */
export interface Stored {
  readonly subscription: Subscription;
  readonly version: number;
}

/** The subscriptions of one cluster, as documents. */
export class Store {
  readonly #documents: Documents;

  constructor(documents: Documents) {
    this.#documents = documents;
  }

  /** All whose ids begin with `prefix`, by id. */
  async all(prefix = ""): Promise<readonly Stored[]> {
    return (await this.#documents.all(SUBSCRIPTION_PREFIX + prefix)).map(toStored);
  }

  /** Null if there is none with this id. */
  async get(id: string): Promise<Stored | null> {
    const document = await this.#documents.get(keyOf(id));
    return document === null ? null : toStored(document);
  }

  /** As `Documents.put`. */
  put(subscription: Subscription, expectedVersion: number): Promise<number | null> {
    return this.#documents.put(keyOf(subscription.id), encodeSubscription(subscription), expectedVersion);
  }

  /** As `Documents.put`. */
  delete(id: string, expectedVersion: number): Promise<number | null> {
    return this.#documents.put(keyOf(id), null, expectedVersion);
  }
}

function toStored({ value, version }: Document): Stored {
  return { subscription: decodeSubscription(value), version };
}

function keyOf(id: string): string {
  return SUBSCRIPTION_PREFIX + id;
}

import type { Subscriber, TailEnd, TailPosition } from "../node/reading/replica.ts";
import { softInvariant } from "../soft-invariant.ts";
import type { Page } from "../transport/protocol.ts";
import type { TailFormat } from "./tail-format.ts";

/** What a tail needs from its session. */
export interface TailHome {
  readonly tenant: string;
  readonly format: TailFormat;
  deliver(message: string | Uint8Array): void;
  /** Whether the tenant has room for more records. If not, the tails of the session are due again when it has. */
  askForRoom(): boolean;
  save(): void;
  ended(tail: SessionTail, why: TailEnd): void;
}

/** All tails of a session. One connection carries them, so what one of them sent beyond its credit holds up all. */
export interface TailGroup {
  /** What may be sent for all tails together, bytes. */
  readonly credit: number;
  /** The tails that sent more than their credit. */
  readonly overdrawn: readonly SessionTail[];
  /** Puts a tail that was served behind the others. */
  served(tail: SessionTail): void;
}

/** One tail of a session. */
export class SessionTail implements Subscriber {
  /** Its client's number for it. */
  readonly id: number;
  readonly #home: TailHome;
  readonly #group: TailGroup;
  #position: TailPosition;

  constructor(id: number, position: TailPosition, home: TailHome, group: TailGroup) {
    this.id = id;
    this.#position = position;
    this.#home = home;
    this.#group = group;
  }

  get tenant(): string {
    return this.#home.tenant;
  }

  get position(): TailPosition {
    return this.#position;
  }

  get credit(): number {
    const credit = Math.min(this.#position.credit, this.#group.credit);
    return credit > 0 && !this.#home.askForRoom() ? 0 : credit;
  }

  /** A tail that waits for room is dropped like a tail without credit, so its client can continue at another node. */
  get heldUpBy(): readonly SessionTail[] {
    return this.#position.credit > 0 && this.#group.credit <= 0 ? this.#group.overdrawn : [this];
  }

  move(position: TailPosition): void {
    softInvariant(position.next >= this.#position.next, "a tail went back");
    this.#position = position;
    this.#home.save();
  }

  send(page: Page): number {
    const { message, bytes } = this.#home.format.records(this.id, page);
    this.#group.served(this);
    this.#home.deliver(message);
    return bytes;
  }

  end(why: TailEnd): void {
    const message = this.#home.format.end(this.id, why, this.#position.next);
    if (message !== null) this.#home.deliver(message);
    this.#home.ended(this, why);
  }
}

import { expect } from "vitest";
import { PermitPool } from "../../../../src/isolate/permit-pool.ts";
import type { Sender } from "../../../../src/isolate/sender.ts";
import { allSlots } from "../../../../src/log/slot.ts";
import { createCommand } from "../../../../src/log/state.ts";
import type { Command } from "../../../../src/log/types.ts";
import { FanOut } from "../../../../src/node/reading/fan-out.ts";
import { fromAttachment, toAttachment } from "../../../../src/node/sessions/attachment.ts";
import { LeaderWaits } from "../../../../src/node/sessions/leader-waits.ts";
import { Session, type SessionNode, type SessionSocket } from "../../../../src/node/sessions/session.ts";
import { UnreadBudget } from "../../../../src/node/sessions/unread.ts";
import { adminGrant } from "../../../../src/protocol/auth/grant.ts";
import { serverMessage } from "../../../../src/protocol/sessions/output.ts";
import {
  chargedTenantOf,
  chargedUserOf,
  type SessionState,
} from "../../../../src/protocol/sessions/protocol.ts";
import { type AnswerOf, narrowAnswer } from "../../../../src/protocol/transport/answers.ts";
import type { Answer, Request } from "../../../../src/protocol/transport/requests.ts";
import { Leader } from "../leader.ts";

// biome-ignore lint/suspicious/noExplicitAny: tests look into whatever was said
type Said = any;

/** The runtime's buffer of a socket. Nothing leaves it until a test says so. */
export class FakeBuffer extends EventTarget {
  bufferedAmount = 0;
  isReleased = false;

  send(message: string | ArrayBuffer | ArrayBufferView): void {
    this.bufferedAmount += typeof message === "string" ? message.length : message.byteLength;
  }
}

/** The client's end of a session's socket. */
export class FakeWire implements SessionSocket {
  /** Messages, parsed where they are text. */
  readonly said: Said[] = [];
  /** Messages that are text, as they were sent. */
  readonly texts: string[] = [];
  closed: { readonly code: number; readonly reason: string } | null = null;
  saved: SessionState | null = null;
  readonly buffer = new FakeBuffer();
  /** Counts a message as unread. */
  count: (message: string | Uint8Array) => void = () => {};

  /** Checks that each text message matches the documented schema exactly. */
  send(message: string | Uint8Array): void {
    const said = typeof message === "string" ? JSON.parse(message) : new TextDecoder().decode(message);
    if (typeof message === "string") this.texts.push(message);
    if (typeof message === "string") expect(said).toEqual(serverMessage.parse(said));
    this.said.push(said);
    this.count(message);
  }

  close(code: number, reason: string): void {
    this.closed = { code, reason };
  }

  save(state: SessionState): void {
    this.saved = fromAttachment(toAttachment(state)) ?? expect.unreachable();
  }
}

/** A `Leader` without peers that serves sessions. */
export class SessionLeader implements SessionNode {
  readonly leader = new Leader();
  readonly fanOut = new FanOut(() => this.leader.node.replica, this.leader.machine, {
    pageRecords: 10,
    pageBytes: 10_000,
    roundBytes: 100_000,
    stallMs: 5_000,
  });
  readonly readerPermits = new PermitPool(1_000);
  readonly appendPermits = new PermitPool(8_388_608);
  readonly unread = new UnreadBudget<FakeBuffer>(this.leader.machine, ({ isReleased }) => isReleased);
  readonly leaderWaits = new LeaderWaits(this.leader.machine);
  readonly slots = allSlots;
  readonly lastRequest = { ms: 0 };
  readonly logged: object[] = [];
  /** The requests that sessions have sent to the node. */
  readonly asked: Request[] = [];
  /** Answers a request in the node's place; null leaves it to the node. */
  instead: (request: Request) => Promise<Answer> | null = () => null;

  constructor() {
    this.leader.flush();
    this.run(createCommand("a"));
  }

  readonly ask = async <R extends Request>(request: R): Promise<AnswerOf<R>> => {
    this.asked.push(request);
    return narrowAnswer(request, await (this.instead(request) ?? this.#askLeader(request)));
  };

  #askLeader(request: Request): Promise<Answer> {
    return new Promise((resolve) => {
      this.leader.node.request(request, 5_000, true, resolve);
      this.leader.flush();
    });
  }

  readonly pause = (ms: number): Promise<void> =>
    new Promise((resolve) => {
      this.leader.machine.after(ms, resolve);
    });

  readonly now = (): number => this.leader.machine.now();

  charge(sender: Sender, ms: number): void {
    this.leader.node.replica?.limiter.charge(sender, ms);
  }

  log(line: object): void {
    this.logged.push(line);
  }

  guard(run: () => void): void {
    run();
    this.fanOut.settled();
  }

  run(command: Command): void {
    this.guard(() => this.leader.ask({ kind: "command", command }));
  }

  /** Lets time pass, so that the fan-out's rounds run. */
  pass(ms = 1_000): void {
    this.leader.pass(ms);
  }

  open(parts: Partial<SessionState> = {}): { session: Session; wire: FakeWire } {
    const wire = new FakeWire();
    const state = { kind: "session", cluster: "main", grant: adminGrant, readers: [], ...parts } as const;
    wire.count = (message) =>
      this.unread.send(wire.buffer, chargedTenantOf(state), message, chargedUserOf(state));
    const session = new Session(wire, this, state);
    this.guard(() => session.begin());
    return { session, wire };
  }
}

/** Runs all pending promise callbacks. */
export const settled = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

import { expect } from "vitest";
import { viewHashesOf } from "../../../../src/handlers/rules/views.ts";
import type { HandlerDefinition } from "../../../../src/handlers/runner/definition.ts";
import type { SessionState } from "../../../../src/protocol/sessions/protocol.ts";
import { appending } from "../../../support/handlers/leader/handler-app.ts";
import { Ledger } from "../../../support/handlers/leader/ledger.ts";
import { ClientSocket } from "../../../support/node/sessions/client-socket.ts";
import { doing } from "../../../support/node/splitting.ts";

export const user = { actions: ["state"], prefix: "in/", expiresAt: null } as const;
export const followState = { kind: "follow-state", reader: 0, handler: "bill", log: "in/a" };

export const exposing = (...state: string[]) => ({ state: { sum: 0, secret: 7 }, expose: { state } });

/** A ledger whose readers are at a follower. */
export class FollowedLedger extends Ledger {
  socket(saved: Partial<SessionState> = {}): ClientSocket {
    return new ClientSocket(this.cluster, "main/2", { grant: user, ...saved });
  }

  async follow(message: object = {}, saved: Partial<SessionState> = {}): Promise<ClientSocket> {
    const socket = this.socket(saved);
    expect(await socket.request({ ...followState, ...message })).toEqual(["following-state"]);
    await this.pass(100);
    return socket;
  }

  /** The same socket at a new instance of its node. */
  async resume(before: ClientSocket): Promise<ClientSocket> {
    await this.untilAsleep();
    before.hibernate();
    const socket = this.socket({ ...before.wire.saved });
    socket.wire.saved = before.wire.saved;
    socket.say({ kind: "ping" });
    await this.pass(100);
    return socket;
  }

  /** Adds 1 through a Worker with this code, while the nodes keep theirs. */
  async addThrough(version: number, code: readonly HandlerDefinition[]): Promise<void> {
    this.ask({ ...doing(appending("in/a", [1])), version, views: viewHashesOf(code) });
    await this.pass(100);
  }
}

/** The states that a socket has got, and the kinds of its other news. */
export const newsOf = ({ wire }: ClientSocket): readonly unknown[] =>
  wire.said
    .filter(({ kind }) => kind !== "following-state" && kind !== "pong")
    .map((one) => one.state ?? one.kind);

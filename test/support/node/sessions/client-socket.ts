import { expect } from "vitest";
import { type Attachment, fromAttachment, toAttachment } from "../../../../src/node/sessions/attachment.ts";
import { Sockets } from "../../../../src/node/sessions/sockets.ts";
import { adminGrant } from "../../../../src/protocol/auth/grant.ts";
import type { SessionState } from "../../../../src/protocol/sessions/protocol.ts";
import type { ScriptedCluster } from "../../../simulation/scripted/cluster.ts";
import { FakeWire } from "./session-leader.ts";

const fanOutOptions = { pageRecords: 10, pageBytes: 10_000, roundBytes: 100_000, stallMs: 5_000 };

/**
 * A client's WebSocket at one node. The production `Sockets` finds it as it would after hibernation, so a
 * test can begin with any saved state.
 */
export class ClientSocket {
  readonly wire = new FakeWire();
  readonly say: (message: object) => void;
  readonly #cluster: ScriptedCluster;
  readonly #node: string;
  /** How many messages `request` and `nextMessage` have gone through. */
  #seen = 0;

  /** `rewrite` turns the attachment into what another build has left. */
  constructor(
    cluster: ScriptedCluster,
    name: string,
    saved: Partial<SessionState> = {},
    rewrite = (attachment: Attachment): unknown => attachment,
  ) {
    const machine = cluster.machine(name);
    const attachment = toAttachment({
      kind: "session",
      cluster: "main",
      grant: adminGrant,
      readers: [],
      ...saved,
    });
    const socket = nodeEndOf(this.wire, rewrite(attachment));
    const state = { id: { name }, getWebSockets: () => [socket] } as unknown as DurableObjectState;
    const step = machine.wayBack();
    const guard = (run: () => void): void => (machine.isInStep ? run() : step(run));
    const sockets = new Sockets({
      state,
      env: {},
      node: machine.load(),
      host: machine,
      startTimer: (ms, run) => machine.after(ms, run),
      guard,
      fanOutOptions,
    });
    const otherSockets = machine.listener;
    machine.listener = {
      stepped: (node) => {
        otherSockets?.stepped(node);
        sockets.settled();
        cluster.world.runPromises();
      },
      ended: () => {
        machine.listener = null;
      },
    };
    this.say = (message) => step(() => sockets.message(socket, JSON.stringify(message)));
    this.#cluster = cluster;
    this.#node = name;
  }

  /** The node loses its memory. It serves the socket again once a test opens it with `wire.saved`. */
  hibernate(): void {
    this.#cluster.restart(this.#node);
  }

  async nextMessage(): Promise<unknown> {
    await this.#cluster.waitUntil(() => this.wire.said.length > this.#seen);
    return this.wire.said[this.#seen++];
  }

  /** The answers to requests so far: the kind of each, or its problem. */
  get outcomes(): readonly string[] {
    const answers = this.wire.said.filter(({ kind }) =>
      ["appended", "following", "following-state", "error"].includes(kind),
    );
    return answers.map(({ kind, problem }) => problem?.type.replace("/problems/", "") ?? kind);
  }

  /** Sends requests, and returns their outcomes. */
  async request(...messages: readonly object[]): Promise<readonly string[]> {
    const { length } = this.outcomes;
    for (const message of messages) this.say(message);
    await this.#cluster.waitUntil(() => this.outcomes.length === length + messages.length);
    this.#seen = this.wire.said.length;
    return this.outcomes.slice(length);
  }

  /** The texts of the records that a live reader has got. */
  texts(reader: number): readonly string[] {
    const pages = this.wire.said.filter((said) => said.kind === "records" && said.reader === reader);
    return pages.flatMap(({ records }) => records.map(({ data }: { data: string }) => data));
  }
}

function nodeEndOf(wire: FakeWire, saved: unknown): WebSocket {
  return Object.assign(new EventTarget(), {
    readyState: WebSocket.OPEN,
    bufferedAmount: 0,
    send: (message: string | Uint8Array) => wire.send(message),
    close: (code: number, reason: string) => wire.close(code, reason),
    serializeAttachment: (attachment: Attachment) =>
      wire.save(fromAttachment(attachment) ?? expect.unreachable()),
    deserializeAttachment: () => saved,
  }) as unknown as WebSocket;
}

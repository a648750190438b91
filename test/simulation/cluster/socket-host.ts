import type { Node } from "../../../src/node/node.ts";
import { Sockets } from "../../../src/node/sessions/sockets.ts";
import { PING_TEXT, PONG_TEXT } from "../../../src/protocol/sessions/messages.ts";
import type { Machine } from "../splits/machine.ts";
import type { SplitWorld } from "../splits/world.ts";
import { type Frame, type SimulatedSocket, socketIn } from "./socket.ts";

/** The network, as far as sockets need it. Null stands for a Worker. */
interface Connections {
  connection(
    from: Machine | null,
    to: Machine | null,
    arrive: (frame: Frame) => void,
  ): (frame: Frame) => void;
}

/** Small pages, so that a live reader needs several to catch up. */
const fanOutOptions = { pageRecords: 5, pageBytes: 65_536, roundBytes: 8_388_608, stallMs: 30_000 };

/** The platform's side of one object's WebSockets, around the production `Sockets`. A restart breaks them. */
export class SocketHost {
  readonly #machine: Machine;
  readonly #world: SplitWorld;
  readonly #network: Connections;
  #sockets: Sockets | null = null;
  /** The direction from the node to the other end, for each open socket. */
  readonly #outbound = new Map<SimulatedSocket, (frame: Frame) => void>();
  #onAccept: (socket: SimulatedSocket) => void = () => {};
  /** The exception that ends the current instance, once this step is over. */
  #failure: { readonly error: unknown } | null = null;

  constructor(machine: Machine, world: SplitWorld, network: Connections) {
    this.#machine = machine;
    this.#world = world;
    this.#network = network;
    machine.listener = {
      stepping: (node) => this.#stepping(node),
      stepped: () => this.#stepped(),
      ended: () => this.#ended(),
    };
  }

  /** Handles an upgrade. A machine that is down does not respond. */
  open(opening: string, respond: (response: Response) => void): void {
    const machine = this.#machine;
    machine.step((node) => {
      this.#sockets ??= this.#load(node);
      let far: SimulatedSocket | null = null;
      let near: SimulatedSocket | null = null;
      const outbound = this.#network.connection(machine, null, (frame) => far?.receive(frame));
      this.#onAccept = (socket) => {
        near = socket;
        this.#outbound.set(socket, outbound);
        socket.transmit = (frame) => machine.leave(() => outbound(frame));
        socket.pipeTo((frame) => this.#received(socket, frame));
      };
      const response = this.#sockets.open(new Request(`https://node/?${new URLSearchParams({ opening })}`));
      far = socketIn(response);
      if (far !== null)
        far.transmit = this.#network.connection(null, machine, (frame) => near?.receive(frame));
      machine.leave(() => respond(response));
    });
  }

  /** The next instance finds the open sockets, and knows only their attachments. */
  hibernate(): void {
    const machine = this.#machine;
    const open = [...this.#outbound];
    if (open.length === 0 || !machine.status?.asleep || machine.disk.unsyncedUnits > 0) return;
    this.#world.coverage.count("reached: sockets hibernate");
    this.#outbound.clear();
    machine.crash(0);
    for (const [socket, outbound] of open) this.#outbound.set(socket, outbound);
  }

  #stepping(node: Node): void {
    if (this.#outbound.size > 0) this.#sockets ??= this.#load(node);
  }

  #received(socket: SimulatedSocket, frame: Frame): void {
    const outbound = this.#outbound.get(socket);
    const ofRuntime = socket as unknown as WebSocket;
    if (outbound === undefined) return;
    // The runtime answers pings without the object.
    if (frame === PING_TEXT) outbound(PONG_TEXT);
    else if (frame !== null) this.#machine.step(() => this.#sockets?.message(ofRuntime, String(frame)));
    else {
      this.#outbound.delete(socket);
      this.#machine.step(() => this.#sockets?.gone(ofRuntime));
    }
  }

  #load(node: Node): Sockets {
    const machine = this.#machine;
    const { instance } = machine;
    const state = {
      getWebSockets: () => [...this.#outbound.keys()],
      acceptWebSocket: (socket: SimulatedSocket) => this.#onAccept(socket),
      setWebSocketAutoResponse: () => {},
    } as unknown as DurableObjectState;
    // The promises of a lost instance still run here, but they must not reach the next instance.
    const guard = (run: () => void): void => {
      if (machine.instance !== instance || this.#failure !== null) return;
      if (machine.isInStep) this.#runWithinStep(run);
      else machine.step(run);
    };
    return new Sockets({ state, env: {}, node, host: machine, guard, fanOutOptions });
  }

  /**
   * In production, an exception in `guard` aborts the object. Here it might never reach the machine, because
   * `Sockets.ask` calls `guard` inside a promise. The node would then carry on after a failed write.
   */
  #runWithinStep(run: () => void): void {
    try {
      run();
    } catch (error) {
      this.#failure = { error };
      throw error;
    }
  }

  #stepped(): void {
    if (this.#sockets === null) return;
    if (this.#failure === null) this.#sockets.settled();
    if (this.#failure !== null) throw this.#failure.error;
    this.#world.runPromises();
  }

  #ended(): void {
    this.#failure = null;
    this.#sockets = null;
    for (const [socket, outbound] of this.#outbound) {
      socket.readyState = WebSocket.CLOSED;
      outbound(null);
    }
    this.#outbound.clear();
  }
}

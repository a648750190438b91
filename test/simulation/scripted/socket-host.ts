import type { Node } from "../../../src/node/node.ts";
import { Sockets } from "../../../src/node/sessions/sockets.ts";
import { PING_TEXT, PONG_TEXT } from "../../../src/protocol/sessions/messages.ts";
import { type Frame, type SimulatedSocket, socketIn } from "../platform/socket.ts";
import type { AsyncWorld } from "../world/async-world.ts";
import type { ScriptedMachine } from "./machine.ts";

/** Small pages, so that a live reader needs several to catch up. */
const fanOutOptions = { pageRecords: 5, pageBytes: 65_536, roundBytes: 8_388_608, stallMs: 30_000 };

/** The platform's side of one object's WebSockets, around the production `Sockets`. A restart breaks them. */
export class SocketHost {
  readonly #machine: ScriptedMachine;
  readonly #world: AsyncWorld;
  #sockets: Sockets | null = null;
  /** The direction from the node to the other end, for each open socket. */
  readonly #outbound = new Map<SimulatedSocket, (frame: Frame) => void>();
  #onAccept: (socket: SimulatedSocket) => void = () => {};
  /** The exception that ends the current instance, once this step is over. */
  #failure: { readonly error: unknown } | null = null;

  constructor(machine: ScriptedMachine, world: AsyncWorld) {
    this.#machine = machine;
    this.#world = world;
    machine.listener = { stepped: () => this.#stepped(), ended: () => this.#ended() };
  }

  /** Handles an upgrade. A machine that is down does not respond. */
  open(opening: string, respond: (response: Response) => void): void {
    const machine = this.#machine;
    machine.step((node) => {
      this.#sockets ??= this.#load(node);
      let far: SimulatedSocket | null = null;
      let near: SimulatedSocket | null = null;
      const outbound = this.#connection((frame) => far?.receive(frame));
      this.#onAccept = (socket) => {
        near = socket;
        this.#outbound.set(socket, outbound);
        socket.transmit = (frame) => machine.leave(() => outbound(frame));
        socket.pipeTo((frame) => this.#received(socket, frame));
      };
      const response = this.#sockets.open(new Request(`https://node/?${new URLSearchParams({ opening })}`));
      far = socketIn(response);
      if (far !== null) far.transmit = this.#connection((frame) => near?.receive(frame));
      machine.leave(() => respond(response));
    });
  }

  /** One direction of a socket. */
  #connection(arrive: (frame: Frame) => void): (frame: Frame) => void {
    return (frame) => void this.#world.after(0, () => arrive(frame));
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
    const startTimer = machine.after.bind(machine);
    return new Sockets({ state, env: {}, node, host: machine, startTimer, guard, fanOutOptions });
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

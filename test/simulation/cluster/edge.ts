import type { TimberlineOptions } from "../../../src/client/options.ts";
import { handlerApi } from "../../../src/handlers/api/routes.ts";
import { declarations } from "../../../src/handlers/isolate/declarations.ts";
import { schemasOf } from "../../../src/handlers/rules/accepted.ts";
import { viewsOf } from "../../../src/handlers/rules/views.ts";
import { Clocks, reportingSlow, type SlowCall } from "../../../src/isolate/time.ts";
import { locations, type Region } from "../../../src/protocol/platform/regions.ts";
import { createApi } from "../../../src/routing/context.ts";
import { isolate } from "../../../src/routing/isolate.ts";
import type { Nodes } from "../../../src/routing/world.ts";
import { createApp } from "../../../src/worker/api/app.ts";
import * as probes from "../../../src/worker/api/service/probes.ts";
import { routesWith } from "../../../src/worker/http/api-app.ts";
import { require } from "../checks/finding.ts";
import { nodesOf } from "../splits/isolate.ts";
import type { SplitWorld } from "../splits/world.ts";
import type { ClusterNetwork } from "./network.ts";
import { varsOf } from "./plan.ts";
import { SimulatedSocket, socketIn } from "./socket.ts";

const addProbes = routesWith(handlerApi.status, probes, "health", {
  readyz: "get /readyz",
  alertz: "get /alertz",
});

/** The production Worker in one region, and the way to it from the clients there. */
export class Edge {
  /**
   * Whether the status is a real call. Otherwise the Worker sees that of a node's last step. A call restores
   * a lost alarm, which could hide a fault from the checks of liveness.
   */
  callsForStatus = false;
  /** What the Worker gets beside its variables. */
  readonly bindings: Record<string, object> = {};
  readonly #world: SplitWorld;
  #network: ClusterNetwork;
  readonly #region: Region;
  readonly #api = createApi({
    now: isolate.now,
    random: isolate.random,
    sleep: isolate.sleep,
    schemas: () => schemasOf(declarations()),
    views: () => viewsOf(declarations()),
    nodes: () => this.#nodes,
  });
  readonly #app = createApp(this.#api, handlerApi);
  #nodes: Nodes;
  /** How to break each request in flight. */
  readonly #inFlight = new Set<() => void>();

  constructor(world: SplitWorld, network: ClusterNetwork, region: Region) {
    this.#world = world;
    this.#network = network;
    this.#region = region;
    addProbes(this.#app, this.#api);
    this.#nodes = this.#connect();
  }

  /** The isolate forgets all that it knew. Its clients lose their answers, but its calls may still arrive. */
  restart(network = this.#network): void {
    this.#network = network;
    Object.assign(this.#api, createApi(this.#api.world));
    this.#nodes = this.#connect();
    for (const fail of this.#inFlight) this.#world.after(1, fail);
  }

  /** The options of a client in this region. */
  get clientOptions(): TimberlineOptions {
    const dial = (socket: SimulatedSocket, url: string) => this.#world.spawn(this.#dial(socket, url));
    class ClientSocket extends SimulatedSocket {
      constructor(url: string) {
        super();
        dial(this, url);
      }
    }
    return {
      url: "http://localhost",
      fetch: (url, init) => this.#fetch(url, init),
      WebSocket: ClientSocket as unknown as typeof WebSocket,
    };
  }

  #connect(): Nodes {
    const network = this.#network;
    const clocks = new Clocks();
    const nodes = nodesOf(this.#world, network);
    const watched = <T>(call: Promise<T>, timeoutMs: number, slow?: SlowCall): Promise<T> =>
      call.finally(slow && reportingSlow(slow)(timeoutMs, () => {}));
    return {
      ...nodes,
      status: (to) => (this.callsForStatus ? network.status(to) : nodes.status(to)),
      ask: (to, request, terms) =>
        watched(
          network.ask(null, clocks, to, request, { ...terms, region: this.#region }),
          terms.timeoutMs,
          terms.slow,
        ),
      socket: (to, opening, timeoutMs, slow) =>
        watched(network.openSocket(to, opening, timeoutMs), timeoutMs, slow),
    };
  }

  /** A connection may break at any time, and its request still runs. */
  #fetch(url: string, init: RequestInit): Promise<Response> {
    const world = this.#world;
    const { random, plan } = world;
    const { promise, resolve, reject } = Promise.withResolvers<Response>();
    let isBroken = false;
    const fail = (): void => {
      isBroken = true;
      reject(new TypeError("fetch failed"));
    };
    const exchange = async (): Promise<void> => {
      const isLate = world.strikes(plan.network.slow, "request late");
      await world.sleep(random.float() * (isLate ? plan.network.extraDelayMsMax : 10));
      const response = await this.serve(url, init);
      this.#inFlight.delete(fail);
      if (!isBroken && !init.signal?.aborted) return resolve(response);
      socketIn(response)?.close();
      await response.body?.cancel();
    };
    this.#inFlight.add(fail);
    if (world.strikes(plan.network.lostResponse, "connection broken"))
      world.after(random.float() * 100, fail);
    world.spawn(exchange());
    return promise;
  }

  /** Hands a request straight to the Worker. */
  async serve(url: string, init: RequestInit): Promise<Response> {
    const env = { ...varsOf(this.#world.plan), ...this.bindings };
    const request = new Request(url, { ...init, signal: null });
    const response = await this.#app.fetch(Object.assign(request, { cf: locations[this.#region] }), env);
    const describe = (): string => `${this.#region}: ${request.method} ${url}: ${response.status}`;
    this.#world.say(describe);
    require(![400, 421, 500].includes(response.status), "the Worker serves", describe);
    return response;
  }

  async #dial(socket: SimulatedSocket, url: string): Promise<void> {
    socket.accept();
    const upgrade = this.#fetch(url.replace("ws", "http"), { headers: { Upgrade: "websocket" } });
    const far = await upgrade.then(socketIn, () => null);
    if (far === null) return socket.receive(null);
    if (socket.readyState !== WebSocket.OPEN) return far.close();
    const kinds = new Set<string>();
    socket.transmit = (frame) => {
      if (frame === null) return far.close();
      kinds.add(JSON.parse(String(frame)).kind);
      if (kinds.has("append") && kinds.has("follow")) this.#world.coverage.count("reached: a shared session");
      far.send(frame);
    };
    far.pipeTo((frame) => socket.receive(frame));
  }
}

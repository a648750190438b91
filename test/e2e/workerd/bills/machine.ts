/** The Durable Objects of a `BilledShard`, which count what Cloudflare would bill. */

import type { HandlerHost } from "../../../../src/handlers/leader/host.ts";
import { handlerLayer } from "../../../../src/handlers/leader/layer.ts";
import type { HandlerDefinition } from "../../../../src/handlers/runner/definition.ts";
import { Runner } from "../../../../src/handlers/runner/runner.ts";
import { Alarm, LINGER_MS } from "../../../../src/isolate/timers.ts";
import { NodeTables } from "../../../../src/node/database/node-tables.ts";
import { NodeHistory } from "../../../../src/node/history.ts";
import type { HostWithLayer } from "../../../../src/node/layer/layer.ts";
import { Node } from "../../../../src/node/node.ts";
import { nodeOptionsFrom } from "../../../../src/protocol/platform/node-options.ts";
import { roundTripMs } from "../../../../src/protocol/platform/round-trips.ts";
import type { Answer, NodeAddress, Request } from "../../../../src/protocol/transport/requests.ts";
import type { Database } from "../../../../src/store/database.ts";
import { StoreMemory } from "../../../../src/store/memory.ts";
import { Activity, type BilledWorld } from "./world.ts";

export const options = nodeOptionsFrom({ TIMBERLINE_PLAN: "paid" });

/** What a machine needs from its cluster. */
interface Surroundings {
  readonly world: BilledWorld;
  readonly handlers: readonly HandlerDefinition[];
  readonly append: HandlerHost["append"];
  machineAt(address: NodeAddress): BilledMachine;
}

export class BilledMachine {
  readonly address: NodeAddress;
  readonly database: Database;
  /** A machine that is down handles no event. */
  isDown = false;
  readonly #around: Surroundings;
  readonly #world: BilledWorld;
  readonly #activity: Activity;
  readonly #alarm: Alarm;
  readonly #runners = new Map<string, { readonly runner: Runner; readonly activity: Activity }>();
  #node: Node | null = null;
  #instance = 0;

  constructor(address: NodeAddress, around: Surroundings) {
    this.address = address;
    this.database = around.world.newDatabase();
    this.#around = around;
    this.#world = around.world;
    this.#activity = new Activity(around.world);
    this.#alarm = this.#newAlarm();
  }

  get node(): Node {
    this.#node ??= new Node(this.#newHost(), options);
    return this.#node;
  }

  evict(): void {
    this.#node = null;
    this.#instance += 1;
  }

  /** Calls this object from a region. The result is null if it is down. */
  call<T>(
    from: string,
    serve: (node: Node, reply: (result: T) => void) => void,
    done: (result: T | null) => void,
  ): void {
    const world = this.#world;
    const ms = roundTripMs(from, this.address.region) / 2;
    const reply = (result: T | null): void => void world.after(ms, () => done(result));
    world.after(ms, () => {
      if (this.isDown) return reply(null);
      world.sums.requests += 1;
      serve(this.node, reply);
    });
  }

  /** The object is active until this callback has run. It does nothing once the instance has ended. */
  #awaiting<Result extends unknown[]>(run: (...result: Result) => void, end = this.#activity.begin()) {
    const instance = this.#instance;
    return (...result: Result): void => {
      end();
      if (instance === this.#instance) run(...result);
    };
  }

  #newHost(): HostWithLayer {
    const world = this.#world;
    const { shard, region } = this.address;
    const peer = (id: number) => ({ shard, id, region: this.node.configuration?.regions[id] ?? "" });
    const ask = (to: NodeAddress, terms: [Request, number, boolean], done: (answer: Answer | null) => void) =>
      this.#around
        .machineAt(to)
        .call<Answer>(region, (node, reply) => node.request(...terms, reply), this.#awaiting(done));
    return {
      storage: new NodeTables(this.database, new StoreMemory(), options.store),
      // A ballast follows the size of its node's own database. It is only rewritten when that doubles.
      ballast: null,
      history: new NodeHistory(),
      archive: null,
      trace: null,
      layer: handlerLayer(this.#newHandlerHost()),
      now: world.now,
      random: world.random,
      after: (ms, run) => {
        const end = this.#activity.begin(LINGER_MS);
        const cancel = world.after(ms, this.#awaiting(run, end));
        return () => {
          end();
          cancel();
        };
      },
      sync: (done) => world.after(1, this.#awaiting(done)),
      wakeAt: (at) => this.#alarm.ensure(at, world.now()),
      send: (to, messages) => {
        this.#around.machineAt(peer(to)).call<typeof messages>(
          region,
          (node, reply) => node.receive(messages, reply),
          this.#awaiting((answers) =>
            answers ? this.node.receive(answers, () => {}) : this.node.unreachable(to),
          ),
        );
        // No call hangs here, so none needs to be aborted.
        return { isOpen: false, abort: () => {} };
      },
      forward: (to, request, timeoutMs, done) => ask(peer(to), [request, timeoutMs, false], done),
      ask: (to, request, timeoutMs, done) => ask(to, [request, timeoutMs, true], done),
      updateBootstrapRecord: () => {},
      restart: () => this.evict(),
    };
  }

  #newAlarm(): Alarm {
    const { sums, after, now } = this.#world;
    let cancel = (): void => {};
    const fire = (): void => {
      this.#alarm.fired();
      if (this.isDown) return;
      sums.alarms += 1;
      sums.requests += 1;
      this.node.alarm();
    };
    return new Alarm((at) => {
      sums.rowsWritten += 1;
      cancel();
      cancel = after(at - now(), fire);
    }, Infinity);
  }

  #newHandlerHost(): HandlerHost {
    const world = this.#world;
    const { handlers, append } = this.#around;
    return {
      declarations: handlers,
      secret: () => "secret",
      append: (command, version, done) => append(command, version, this.#awaiting(done)),
      invoke: ({ handler, runner: at, jobs }, _, report) => {
        const { runner, activity } = this.#runner(`${handler} ${at}`);
        const definition = handlers.find(({ name }) => name === handler);
        const deliver = this.#awaiting(report);
        const end = activity.begin();
        world.sums.requests += 1;
        // Computing takes no time. It is over at the first report, or once a real timer gets its turn.
        const reported = Promise.withResolvers<void>();
        let running = jobs.length;
        const timer = setTimeout(reported.resolve, 0);
        world.stopUntil(reported.promise.finally(() => clearTimeout(timer)));
        const send: typeof report = (results) => {
          world.after(2, () => deliver(results));
          // By the time that the invocation's promise settles, the simulated clock may have run on.
          running -= results.length;
          if (running === 0) end();
          reported.resolve();
        };
        runner.invoke(definition, jobs, send).then(end, reported.reject);
      },
    };
  }

  #runner(name: string) {
    const { now, resumeAfter: after } = this.#world;
    const host = { now, after, env: null, pool: options.pool, outages: () => 0, logError: () => {} };
    const found = this.#runners.get(name) ?? {
      runner: new Runner({ ...host, declarations: [] }),
      activity: new Activity(this.#world),
    };
    this.#runners.set(name, found);
    return found;
  }
}

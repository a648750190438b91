/** An application for January's workerd. Its nodes are 66 ms apart, and it notes each misuse of time. */
import worker, { handle, TimberlineNode as PlainNode } from "../../../../src/index.ts";
import type { NodeEnv } from "../../../../src/node/node-object.ts";
import type { Env } from "../../../../src/protocol/platform/env.ts";
import { nodePaths } from "../../../../src/protocol/transport/rpcs.ts";

export { TimberlineRunner } from "../../../../src/index.ts";

const misuses = new Set<string>();

for (const name of ["setTimeout", "setInterval"] as const)
  globalThis[name] = new Proxy(globalThis[name], {
    apply(set, self, parameters) {
      if (!Number.isInteger(parameters[1])) misuses.add(`${name} got a fraction of a millisecond`);
      return Reflect.apply(set, self, parameters);
    },
  });

export class TimberlineNode extends PlainNode {
  readonly #travel: () => Promise<unknown>;
  #lastSetAt: number | null = null;
  #runningAt: number | null = null;

  constructor(ctx: DurableObjectState, env: NodeEnv & { readonly DELAY: Fetcher }) {
    super(ctx, env);
    this.#travel = () => env.DELAY.fetch("https://delay/33");
    const setAlarm = ctx.storage.setAlarm.bind(ctx.storage);
    ctx.storage.setAlarm = (at) => {
      if (at === this.#runningAt) misuses.add("an alarm was set to the running alarm's time");
      this.#lastSetAt = Number(at);
      return setAlarm(at);
    };
  }

  override async fetch(request: Request): Promise<Response> {
    if (!request.url.endsWith(nodePaths.messages)) return super.fetch(request);
    await this.#travel();
    return super.fetch(request).finally(this.#travel);
  }

  override async alarm(info?: AlarmInvocationInfo): Promise<void> {
    this.#runningAt = this.#lastSetAt;
    await super.alarm(info);
    this.#runningAt = null;
  }
}

export default {
  async fetch(request: Request, env: Env, ctx: ExecutionContext): Promise<Response> {
    return request.url.endsWith("/misuses") ? Response.json([...misuses]) : worker.fetch(request, env, ctx);
  },
};

handle("counter", { logs: "counter", state: { calls: 0 } }, (_, { state }) => ++state.calls);

// The fourth tick keeps the leader busy, and leaves a backlog of one record in each of 1,000 logs.
handle("ticker", { logs: "ticker", state: { ticks: 0 } }, ({ json }, { state, emit, ...timers }) => {
  if (json === "start") return timers.setTimer("tick", { json: "tick" }, { every: "1s" });
  state.ticks += 1;
  emit("ticks", { json: state.ticks });
  if (state.ticks === 4) for (let at = 0; at < 10; at += 1) emit("hundreds", { json: 100 * at });
  if (state.ticks === 6) timers.cancelTimer("tick");
});

handle<number>("spreader", { logs: "hundreds" }, ({ json: first }, { emit }) => {
  for (let at = first; at < first + 100; at += 1) emit(`backlog/${at}`, { json: at });
});

handle("copier", { logs: "backlog/*" }, ({ json }, { emit }) => emit("copies", { json }));

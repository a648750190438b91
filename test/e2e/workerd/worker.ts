import { DurableObject } from "cloudflare:workers";
import { TimberlineNode as Node } from "../../../src/entry/timberline-node.ts";
import { TimberlineRunner as Runner } from "../../../src/handlers/runner/timberline-runner.ts";
import { NodeTables } from "../../../src/node/database/node-tables.ts";
import type { NodeEnv } from "../../../src/node/node-object.ts";
import type { FanOutOptions } from "../../../src/node/reading/fan-out.ts";
import type { NodeOptions } from "../../../src/protocol/platform/node-options.ts";
import type { Persist } from "../../../src/raft/ready.ts";
import { StoreMemory } from "../../../src/store/memory.ts";
import { strictCache, strictObject, strictWorker } from "../../../src/tools/strict/strict.ts";
import worker, { TimberlineCache as Cache } from "../../../src/worker.ts";

/** An object with nothing but its storage. */
export class BareObject extends DurableObject {}

/** How many of the next writes of a `FragileNode` fail. */
export const faults = { writes: 0 };

class FailingStorage extends NodeTables {
  override write(persist: Persist): void {
    super.write(persist);
    if (faults.writes === 0) return;
    faults.writes -= 1;
    throw new Error("the disk is full");
  }
}

/** A node whose disk fails when it is told to. */
class Fragile extends Node {
  protected override openStorage({ store }: NodeOptions): NodeTables {
    return new FailingStorage(this.ctx.storage, new StoreMemory(), store);
  }
}

/** What a `DrowsyNode` gets at its next start. */
export const secrets: Record<string, string> = {};

/** A node that falls asleep soon, as do its peers. */
class Drowsy extends Node {
  constructor(ctx: DurableObjectState, env: NodeEnv & { readonly DROWSY: DurableObjectNamespace }) {
    super(ctx, { ...env, ...secrets, TIMBERLINE_NODES: env.DROWSY, TIMBERLINE_SLEEP_AFTER_MS: "300" });
  }
}

/** A node that does not wait for slow live readers, and has almost no time for tenants. */
class Hasty extends Node {
  constructor(ctx: DurableObjectState, env: NodeEnv & { readonly HASTY: DurableObjectNamespace }) {
    super(ctx, { ...env, TIMBERLINE_NODES: env.HASTY, TIMBERLINE_TENANT_QUOTA: "0.000001" });
  }

  protected override fanOutOptions(): FanOutOptions {
    return { ...super.fanOutOptions(), stallMs: 50 };
  }
}

export const TimberlineCache = strictCache(Cache);
export const TimberlineNode = strictObject(Node);
export const TimberlineRunner = strictObject(Runner);
export const FragileNode = strictObject(Fragile);
export const DrowsyNode = strictObject(Drowsy);
export const HastyNode = strictObject(Hasty);

export default strictWorker(worker, {});

/**
 * Injects network faults inside workerd, by wrapping the bindings through which nodes and the archive are
 * called. Calls can be delayed or lost, and Raft messages can also be duplicated.
 */

import { firstSlotOf, shardNameAt } from "../../../../src/log/slot.ts";
import { readNodeRow } from "../../../../src/node/database/node-row.ts";
import { nodePaths } from "../../../../src/protocol/transport/rpcs.ts";
import { type CallFaultCounts, type Network, OTHER_SHARDS, WORKER } from "./network.ts";

/** One end of a call. The shard of a Worker is null. */
interface End {
  readonly place: number;
  readonly shard: string | null;
}

const calm: Network = { cuts: [], faultRate: 0 };
/** A late call or answer waits up to this long: longer than an election timeout of these clusters. */
const lateMsMax = 800;
/** A sender without a time limit learns after this long that a call is lost. */
const lostMs = 5_000;

// The Worker and all objects of a local process share this module.
let network = calm;
let faultCounts: CallFaultCounts = { lost: 0, late: 0, doubled: 0 };

/** Sets the network, and returns the counts of faults since the previous call. */
export function setNetwork(next: Network): CallFaultCounts {
  const before = faultCounts;
  network = next;
  faultCounts = { lost: 0, late: 0, doubled: 0 };
  return before;
}

/** The nodes, as one of them or the Worker reaches them. */
export function reachedFrom(
  place: number,
  nodes: DurableObjectNamespace,
  shard: string | null = null,
): DurableObjectNamespace {
  const get: DurableObjectNamespace["get"] = (id, options) => {
    const stub = nodes.get(id, options);
    const [here, there] = [{ place, shard }, nodeNamed(id.name)];
    const fetch = async (url: string, init: RequestInit = {}): Promise<Response> => {
      if (place === WORKER && url.endsWith(nodePaths.start)) network = { ...network, waitsForNewNode: false };
      await pass(here, there, init.signal);
      // Only messages of Raft may arrive twice: a call that appends would append twice.
      if (url.endsWith(nodePaths.messages) && strikes("doubled")) void again(stub, url, init);
      const response = await stub.fetch(url, init);
      await pass(there, here, init.signal);
      return response;
    };
    return { fetch } as unknown as DurableObjectStub;
  };
  return { get, idFromName: (name: string) => nodes.idFromName(name) } as DurableObjectNamespace;
}

/** The archive, as nodes reach it. */
export function reachedBucket(bucket: R2Bucket): R2Bucket {
  return new Proxy(bucket, {
    get(_, key) {
      const method: unknown = Reflect.get(bucket, key);
      if (typeof method !== "function") return method;
      return async (...parameters: unknown[]) => {
        if (network.losesArchive !== true) return method.apply(bucket, parameters);
        if (Math.random() < 0.5) await method.apply(bucket, parameters);
        throw new Error("the network has lost a call to the archive");
      };
    },
  });
}

/** The node whose object has this name, such as `main~8/2`. */
function nodeNamed(name = ""): End {
  const [shard = "", node] = name.split("/");
  return { place: Number(node), shard };
}

/** The nodes, as a node's object reaches them. */
export function reachedFromObject(
  state: DurableObjectState,
  nodes: DurableObjectNamespace,
): DurableObjectNamespace {
  // An object whose database was deleted has no identity. It calls nobody, so the name is read only at the
  // first call.
  let here: End | undefined;
  const get: DurableObjectNamespace["get"] = (id, options) => {
    here ??= nodeNamed(nameOf(state));
    return reachedFrom(here.place, nodes, here.shard).get(id, options);
  };
  return { get, idFromName: (name: string) => nodes.idFromName(name) } as DurableObjectNamespace;
}

/** An object that an alarm wakes does not know its name, but has stored its identity. */
function nameOf({ id, storage }: DurableObjectState): string {
  if (id.name !== undefined) return id.name;
  const { identity } = readNodeRow(storage.sql);
  return `${identity.shard}/${identity.id}`;
}

/** The place of an end, as the cuts name it. */
function placeOf({ place, shard }: End): number {
  const isOutside = shard !== null && shard !== shardNameAt("main", firstSlotOf(`~${network.shard ?? "0"}`));
  return isOutside ? OTHER_SHARDS : place;
}

/**
 * Lets a call or an answer pass, perhaps late. Throws if it is lost, but only once its sender would notice.
 */
async function pass(from: End, to: End, signal: AbortSignal | null | undefined): Promise<void> {
  const cuts = network.waitsForNewNode ? [] : network.cuts;
  const isCut = cuts.some((cut) => cut.from === placeOf(from) && cut.to === placeOf(to));
  if (isCut || strikes("lost", 0.1)) {
    if (isCut) faultCounts.lost += 1;
    await sleep(lostMs, signal);
    throw new Error("the network has lost a call");
  }
  if (strikes("late")) await sleep(Math.random() * lateMsMax, signal);
}

function strikes(fault: keyof CallFaultCounts, share = 1): boolean {
  if (Math.random() >= network.faultRate * share) return false;
  faultCounts[fault] += 1;
  return true;
}

async function again(stub: DurableObjectStub, url: string, init: RequestInit): Promise<void> {
  const { signal: _, ...rest } = init;
  await sleep(Math.random() * lateMsMax);
  // An answer to it is not awaited, as one to a message that a network has doubled.
  await stub.fetch(url, rest).then(
    (response) => response.body?.cancel(),
    () => undefined,
  );
}

function sleep(ms: number, signal?: AbortSignal | null): Promise<void> {
  return new Promise((resolve, reject) => {
    // A network's delay is no timer of the node, so it must not hold the strict runtime's clock back.
    void scheduler.wait(ms).then(resolve);
    signal?.addEventListener("abort", () => reject(signal.reason));
  });
}

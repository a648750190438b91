import { groupIdOf, groupNameAt, SLOTS } from "../../../src/log/slot.ts";
import { pathOf, paths } from "../../../src/transport/calls.ts";
import type { Network, Troubles, Way } from "./network.ts";

/** The numbers that nodes of `main` may have: each replacement takes one. */
const members = Array.from({ length: 1_000 }, (_, at) => at + 1);

/** The names that groups of `main` may have. */
const groups = Array.from({ length: 16 }, (_, at) => groupNameAt("main", (at * SLOTS) / 16));

const calm: Network = { cuts: [], trouble: 0 };
/** A late call or answer waits up to this long, ms: longer than an election timeout of these clusters. */
const lateMsMax = 800;
/** A sender without a time limit learns after this long that a call is lost, ms. */
const lostMs = 5_000;

// The Worker and all objects of a local process share this module.
let network = calm;
let troubles: Troubles = { lost: 0, late: 0, doubled: 0 };

/** Sets the network, and returns the troubles since the last time. */
export function setNetwork(next: Network): Troubles {
  const before = troubles;
  network = next;
  troubles = { lost: 0, late: 0, doubled: 0 };
  return before;
}

/** The nodes, as one of them or the Worker reaches them. */
export function reachedFrom(from: number, nodes: DurableObjectNamespace): DurableObjectNamespace {
  const get: DurableObjectNamespace["get"] = (id, options) => {
    const stub = nodes.get(id, options);
    const there = { from, to: nodeOf(id) };
    const back = { from: there.to, to: from };
    const group = groupIdOf(id.name?.split("/")[0] ?? "");
    const fetch = async (url: string, init: RequestInit = {}): Promise<Response> => {
      await pass(group, there, init.signal);
      // Only messages of Raft may arrive twice: a call that appends would append twice.
      if (pathOf({ url } as Request) === paths.messages && strikes("doubled")) void again(stub, url, init);
      const response = await stub.fetch(url, init);
      await pass(group, back, init.signal);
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

const nodeOf = ({ name }: DurableObjectId): number => Number(name?.split("/").at(-1));

/** A node's object, as it reaches the others. An object that an alarm wakes does not know its name. */
export function reachedFromObject(
  id: DurableObjectId,
  nodes: DurableObjectNamespace,
): DurableObjectNamespace {
  const self = members.find((node) =>
    groups.some((group) => nodes.idFromName(`${group}/${node}`).equals(id)),
  );
  if (self === undefined) throw new Error("a node outside the cluster main");
  return reachedFrom(self, nodes);
}

/** Lets a call or an answer pass, perhaps late. Throws if it is lost, but only once its sender would notice. */
async function pass(group: string, { from, to }: Way, signal: AbortSignal | null | undefined): Promise<void> {
  const isCut =
    group === (network.group ?? "0") && network.cuts.some((cut) => cut.from === from && cut.to === to);
  if (isCut || strikes("lost", 0.1)) {
    if (isCut) troubles.lost += 1;
    await sleep(lostMs, signal);
    throw new Error("the network has lost a call");
  }
  if (strikes("late")) await sleep(Math.random() * lateMsMax, signal);
}

function strikes(trouble: keyof Troubles, share = 1): boolean {
  if (Math.random() >= network.trouble * share) return false;
  troubles[trouble] += 1;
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
    setTimeout(resolve, ms);
    signal?.addEventListener("abort", () => reject(signal.reason));
  });
}

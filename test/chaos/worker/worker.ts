import type { Env } from "../../../src/http/env.ts";
import { firstSlotOf, groupNameAt } from "../../../src/log/slot.ts";
import type { NodeEnv } from "../../../src/node/object/durable-object.ts";
import { isolate } from "../../../src/routing/isolate.ts";
import { createApi } from "../../../src/routing/visit.ts";
import { createWholeApp } from "../../../src/timberline.ts";
import { setClock } from "./clock.ts";
import { abortPath, EitherVersion, programs, versionPath } from "./either-version.ts";
import { FAR_HEADER, FAR_WORKER, type Network, type Version, WORKER } from "./network.ts";
import { reachedBucket, reachedFrom, reachedFromObject, setNetwork } from "./ways.ts";

/** A production node, whose calls to its peers go through the network of the test. */
export class TimberlineNode extends EitherVersion<NodeEnv> {
  protected override start(program: (typeof programs)[Version]) {
    const { ctx, env } = this;
    const archive = env.ARCHIVE === undefined ? {} : { ARCHIVE: reachedBucket(env.ARCHIVE) };
    const NODES = reachedFromObject(ctx, env.NODES);
    return new program.TimberlineNode(ctx, { ...env, ...archive, NODES });
  }
}

/** The production deliverer. It is where the Worker is. */
export class TimberlineDeliverer extends EitherVersion<Env> {
  protected override start(program: (typeof programs)[Version]) {
    const { ctx, env } = this;
    return new program.TimberlineDeliverer(ctx, { ...env, NODES: reachedFrom(WORKER, env.NODES) });
  }
}

/** That of the Worker itself. It is forgotten when the process ends. */
let version: Version = "present";

const farWorker = createWholeApp(createApi(isolate));

/** The object at a place: a node of a group of `main`, or the deliverer. */
function objectAt(place: number, groupId: string, { NODES, DELIVERERS }: Env): DurableObjectStub {
  const group = groupNameAt("main", firstSlotOf(`~${groupId}`));
  if (place !== WORKER) return NODES.get(NODES.idFromName(`${group}/${place}`));
  return DELIVERERS.get(DELIVERERS.idFromName("main"));
}

/**
 * The production Worker, with faults by request. `PUT /chaos/network` sets the network and the clock. `PUT /chaos/version?place=N` gives node
 * N another version, and `POST /chaos/abort?place=N` crashes it; place 0 is the Worker, with the object that delivers.
 * Both take `group`, and also reach a node that is not born yet.
 */
export default {
  async fetch(request: Request, env: Env): Promise<Response> {
    const { pathname, searchParams } = new URL(request.url);
    if (pathname === "/chaos/network") {
      const network = (await request.json()) as Network;
      setClock(network.aheadMs ?? 0);
      return Response.json(setNetwork(network));
    }
    if (request.headers.has(FAR_HEADER))
      return farWorker.fetch(request, { ...env, NODES: reachedFrom(FAR_WORKER, env.NODES) });
    if (pathname !== versionPath && pathname !== abortPath)
      return programs[version].default.fetch(request, { ...env, NODES: reachedFrom(WORKER, env.NODES) });
    const place = Number(searchParams.get("place"));
    const body = await request.text();
    if (place === WORKER && pathname === versionPath) version = body as Version;
    // The object dies before it can answer.
    await objectAt(place, searchParams.get("group") ?? "0", env)
      .fetch(request.url, { method: "POST", body })
      .catch(() => undefined);
    return new Response(null, { status: 204 });
  },
};

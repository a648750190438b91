import type { Env } from "../http/env.ts";
import type { Host } from "../node/host.ts";
import type { Node } from "../node/node.ts";
import { NodeObject } from "../node/object/durable-object.ts";
import type { SocketFace } from "../node/object/socket-face.ts";
import type { FanOutOptions } from "../node/reading/fan-out.ts";
import type { Deletion } from "../transport/calls.ts";
import type { Offspring } from "../transport/protocol.ts";

const tailOptions: FanOutOptions = {
  pageRecords: 1_000,
  pageBytes: 65_536,
  roundBytes: 8_388_608,
  stallMs: 30_000,
};

/** A node that serves sessions. */
export class TimberlineNode extends NodeObject {
  protected tailOptions(): FanOutOptions {
    return tailOptions;
  }

  protected override async askCatalogue(
    cluster: string,
    offspring: Offspring | null,
  ): Promise<Deletion | null> {
    const [{ truthOf }, { ownCalls }] = await Promise.all([
      import("../routing/deletion.ts"),
      import("../routing/isolate.ts"),
    ]);
    const { api, begin } = ownCalls(this.ctx.id, this.env as Env);
    return truthOf(api, begin(), cluster, offspring);
  }

  protected override async openSockets(
    node: Node,
    host: Host,
    guard: (run: () => void) => void,
  ): Promise<SocketFace> {
    const { Sockets } = await import("./sockets.ts");
    return new Sockets({ state: this.ctx, node, host, guard, tailOptions: this.tailOptions() });
  }
}

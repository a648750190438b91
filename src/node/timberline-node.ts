import type { Host } from "./host.ts";
import type { Node } from "./node.ts";
import { NodeObject } from "./object/durable-object.ts";
import type { SocketHandler } from "./object/socket-handler.ts";
import type { FanOutOptions } from "./reading/fan-out.ts";

const fanOutOptions: FanOutOptions = {
  pageRecords: 1_000,
  pageBytes: 65_536,
  roundBytes: 8_388_608,
  stallMs: 30_000,
};

/** A node that serves sessions. */
export class TimberlineNode extends NodeObject {
  protected fanOutOptions(): FanOutOptions {
    return fanOutOptions;
  }

  protected override async openSockets(
    node: Node,
    host: Host,
    guard: (run: () => void) => void,
  ): Promise<SocketHandler> {
    const { Sockets } = await import("./sessions/sockets.ts");
    return new Sockets({
      state: this.ctx,
      env: this.env,
      node,
      host,
      guard,
      fanOutOptions: this.fanOutOptions(),
    });
  }
}

import { adminGrant } from "../../../src/protocol/auth/grant.ts";
import { encodeOpening, type SocketOpening } from "../../../src/protocol/sessions/protocol.ts";
import { openSocket } from "../../../src/protocol/transport/rpcs.ts";
import { Conversation } from "../../support/conversation.ts";
import { PATIENCE_MS } from "../../support/suite/patience.ts";
import type { TestCluster } from "./cluster.ts";

/** The client's end of a socket to a node. */
export class Client extends Conversation {
  protected readonly socket: WebSocket;

  constructor(socket: WebSocket) {
    super();
    this.socket = socket;
    socket.accept();
    socket.addEventListener("message", ({ data }) => this.heard(data));
    socket.addEventListener("close", (event) => this.ended(event));
  }

  static async open(cluster: TestCluster, id: number, parts: Partial<SocketOpening> = {}): Promise<Client> {
    const opening = { kind: "session", cluster: "main", grant: adminGrant, protocol: null } as const;
    const text = encodeOpening({ ...opening, position: null, ...parts });
    const { status, webSocket } = await openSocket(cluster.nodes, cluster.member(id), text, PATIENCE_MS);
    if (status !== 101 || webSocket === null) throw new Error(`the node answered ${status}`);
    return new Client(webSocket);
  }

  /** A session that follows the log "a". */
  static async follow(cluster: TestCluster, id: number, credit = 100_000, from = 0): Promise<Client> {
    const client = await Client.open(cluster, id);
    client.say({ kind: "follow", reader: 0, log: "a", from, credit });
    await client.until("following");
    return client;
  }

  close(): void {
    this.socket.close(1000);
  }
}

import { createHash } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { Wire } from "./wire.ts";

/** From RFC 6455 §1.3. */
const guid = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11";

test("a client that leaves does not wait for a node that never answers the close", async () => {
  const server = createServer().on("upgrade", ({ headers }, socket) => {
    const accept = createHash("sha1").update(`${headers["sec-websocket-key"]}${guid}`).digest("base64");
    const welcome = '{"kind":"welcome"}';
    socket.write("HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n");
    socket.write(`Sec-WebSocket-Accept: ${accept}\r\nSec-WebSocket-Protocol: timberline.v1\r\n\r\n`);
    socket.write(Buffer.concat([Buffer.of(0x81, welcome.length), Buffer.from(welcome)]));
    onTestFinished(() => {
      socket.destroy();
      server.close();
    });
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const wire = new Wire(`http://127.0.0.1:${(server.address() as AddressInfo).port}`, "/");
  const kinds: string[] = [];
  for await (const { kind } of wire.messages()) {
    kinds.push(kind);
    wire.close();
  }
  expect(kinds).toEqual(["welcome"]);
  expect(wire.closed).toBeNull();
});

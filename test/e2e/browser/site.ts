import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { afterAll } from "vitest";

const page = '<!doctype html><title>A page</title><link rel="icon" href="data:," />';

/** A web site with one empty page, at an origin of its own, that runs during the tests of a file. */
export async function useSite(): Promise<string> {
  const server = createServer((_, response) => response.setHeader("Content-Type", "text/html").end(page));
  await once(server.listen(0, "127.0.0.1"), "listening");
  afterAll(() => new Promise<void>((resolve) => server.close(() => resolve())));
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

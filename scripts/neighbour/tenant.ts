/**
 * A tenant that does all at once what others could suffer from, in a process of its own. It ignores
 * `Retry-After`, and never stops.
 */
import { once } from "node:events";
import { connect } from "node:net";
import { setTimeout } from "node:timers/promises";

const [url = "", token = "", only = ""] = process.argv.slice(2);
const { hostname, port, host } = new URL(url);
const headers = { Authorization: `Bearer ${token}`, "Content-Type": "application/json" };

/** How often each status was the answer. */
const statuses: Record<number, number> = {};

async function ask(method: string, path: string, body?: string): Promise<void> {
  const response = await fetch(`${url}/v1${path}`, { method, headers, ...(body !== undefined && { body }) });
  await response.arrayBuffer();
  statuses[response.status] = (statuses[response.status] ?? 0) + 1;
}

/** Runs `act` again and again, in `count` loops, each with a pause of `pauseMs`. */
function loops(count: number, pauseMs: number, act: (at: number) => Promise<unknown>): void {
  for (let loop = 0; loop < count; loop += 1) {
    void (async () => {
      for (let at = loop; ; at += count) {
        // A connection that breaks is one of the answers that this tenant must expect.
        await act(at).catch(() => undefined);
        await setTimeout(pauseMs);
      }
    })();
  }
}

/** Runs `act` `count` times, 50 at once. */
async function times(count: number, act: (at: number) => Promise<unknown>): Promise<void> {
  for (let at = 0; at < count; at += 50)
    await Promise.all(Array.from({ length: 50 }, (_, one) => act(at + one)));
}

/** A long poll whose client hangs up at once. */
async function abandonPoll(): Promise<void> {
  const socket = connect(Number(port), hostname);
  socket.on("error", () => undefined);
  const path = "/v1/logs/a%2Fquiet/records?from=tail&wait=30000";
  socket.write(`GET ${path} HTTP/1.1\r\nHost: ${host}\r\nAuthorization: Bearer ${token}\r\n\r\n`);
  await setTimeout(100);
  socket.destroy();
}

/** A session that stays open, with as many live readers and as much credit as it may have. */
async function openSession(): Promise<void> {
  const bearer = Buffer.from(token).toString("base64url");
  const protocols = ["timberline.v1", `timberline.bearer.${bearer}`];
  const socket = new WebSocket(`${url.replace("http", "ws")}/v1/sessions`, protocols);
  await once(socket, "open");
  for (let reader = 0; reader < 32; reader += 1)
    socket.send(JSON.stringify({ kind: "follow", reader, log: "a/log", from: 0, credit: 65_536 }));
}

const record = JSON.stringify({ records: [{ data: "\u0001".repeat(100_000) }] });
const append = () => ask("POST", "/logs/a%2Flog/records", record);
const nested = `${"[".repeat(4_194_296)}${"]".repeat(4_194_296)}`;

interface Attack {
  readonly prepare?: () => Promise<void>;
  readonly begin: () => void;
}

const attacks: Readonly<Record<string, Attack>> = {
  polls: { begin: () => loops(20, 0, abandonPoll) },
  lists: {
    prepare: () => times(2_500, (at) => ask("PUT", `/logs/a%2Fof-many-${at}`)),
    begin: () => loops(20, 0, () => ask("GET", "/logs?limit=1000&consistency=local")),
  },
  appends: { begin: () => loops(4, 0, append) },
  consumers: {
    begin: () => loops(4, 0, (at) => ask("PUT", `/logs/a%2Flog/consumers/c${at}`, '{"position":0}')),
  },
  brackets: { begin: () => loops(1, 0, () => ask("POST", "/logs/a%2Flog/records", nested)) },
  sessions: { begin: () => loops(1, 100, openSession) },
};

const chosen = (only === "" ? Object.keys(attacks) : only.split(",")).map((name) => {
  const attack = attacks[name];
  if (attack === undefined) throw new Error(`The attacks are: ${Object.keys(attacks).join(", ")}`);
  return attack;
});
for (const log of ["log", "quiet"]) await ask("PUT", `/logs/a%2F${log}`);
for (const { prepare } of chosen) await prepare?.();
await append();
for (const status of Object.keys(statuses)) delete statuses[Number(status)];
for (const { begin } of chosen) begin();
process.on("message", () => process.send?.(statuses));
process.on("disconnect", () => process.exit());
process.send?.("begun");

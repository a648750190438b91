/**
 * Ways in which a tenant could hurt its neighbors through the handlers of `../worker/accounts.ts`. Each
 * resolves once the harm is over, and throws if a record was lost. The bad day uses some of them too.
 */

import { setTimeout } from "node:timers/promises";
import { isProblem } from "../../../src/client/errors.ts";
import type { Timberline } from "../../../src/client/timberline.ts";
import type { AccountCommand } from "../worker/account-command.ts";
import { inParallel } from "./shop.ts";

/** A burst yields to clients and outages, so it has no deadline. But each of its logs must move. */
const STALLED_MS_MAX = 120_000;

const logsOf = (tenant: string, length: number): string[] =>
  Array.from({ length }, (_, at) => `${tenant}/accounts/${at}`);

const send = (client: Timberline, logs: readonly string[], json: AccountCommand): Promise<void> =>
  inParallel(logs.length, (at) => client.log(logs[at] ?? "").append({ json }));

/** Waits until the state of each log has counted exactly this many records. */
async function untilHandled(client: Timberline, logs: readonly string[], records: number): Promise<void> {
  await inParallel(logs.length, async (at) => {
    const log = logs[at] ?? "";
    const read = async () =>
      Reflect.get(Object((await client.handler("accounts").state(log)).state), "records");
    let last = { counted: undefined, at: Date.now() };
    for (let counted = await read(); counted !== records; counted = await read()) {
      if (counted !== last.counted) last = { counted, at: Date.now() };
      if (Date.now() > last.at + STALLED_MS_MAX)
        throw new Error(`${log} has counted ${counted} records, not ${records}.`);
      await setTimeout(2_000);
    }
  });
}

/** Sixty tiny records hang, and each shares its invocation with healthy logs that have large states. */
export async function hangBesideLargeStates(client: Timberline): Promise<void> {
  const [healthy, hanging] = [logsOf("large", 6), logsOf("hanging", 60)];
  await send(client, healthy, { notes: 10_000 });
  const hangUntil = Date.now() + 25_000;
  for (const log of hanging) {
    // Outputs commit together, so their jobs begin together.
    const outputs = [[log, { hangUntil }] as const, ...healthy.map((one) => [one, {}] as const)];
    await client.handler("mail").call("large/mail/0", { json: { outputs } });
    await setTimeout(100);
  }
  await untilHandled(client, healthy, 1 + hanging.length);
  await untilHandled(client, hanging, 1);
}

/** One append of 1,000 tiny records goes to a large state, which each of them parses and serializes. */
export async function churnLargeState(client: Timberline): Promise<void> {
  const [warm = "", large = ""] = logsOf("churning", 2);
  await send(client, [large], { notes: 10_000 });
  // The first log teaches the leader that the handler is fast.
  for (const log of [warm, large]) {
    await client.log(log).append(Array(1_000).fill({ json: {} }));
    await untilHandled(client, [log], log === warm ? 1_000 : 1_001);
  }
}

/** Each timer sets two more, for a tenant with a limit on its appends. */
export async function multiplyTimers(client: Timberline): Promise<void> {
  const appendsPerSecond = 50;
  const log = client.log("multiplying/accounts/0");
  await client.cluster().limit("multiplying/", { appendsPerSecond });
  const beganAt = Date.now();
  await send(client, [log.name], { timers: 2, multiplies: true });
  await setTimeout(8_000);
  const { tail } = await log.describe();
  const allowed = appendsPerSecond * (2 + (Date.now() - beganAt) / 1_000);
  if (tail > allowed) throw new Error(`${tail} timers have fired, but the limit allows ${allowed}.`);
}

/** Two tenants hang nine records of 1 MB each. */
export async function hangLargeRecords(client: Timberline): Promise<void> {
  const logs = [...logsOf("heavy", 9), ...logsOf("heavier", 9)];
  const command = { hangUntil: Date.now() + 15_000, padding: "x".repeat(1_000_000) };
  for (const log of logs) await send(client, [log], command);
  await untilHandled(client, logs, 1);
}

/** Thirty logs each call the next one, in a cycle. */
export async function nestCalls(client: Timberline): Promise<void> {
  const logs = Array.from({ length: 30 }, (_, at) => `nesting-${at}/accounts/0`);
  await inParallel(logs.length, async (at) => {
    const call = client.handler("accounts").call(logs[at] ?? "", { json: { relayTo: logs.at(at - 1) } });
    const outcome = await call.catch((error: unknown) => error);
    if (!isProblem(outcome, "call-failed")) throw new Error(`A nested call ended with ${outcome}.`);
  });
  await untilHandled(client, logs, 0);
}

/** Fifty calls a second go to another handler, which is stuck. */
export async function callStuckHandler(client: Timberline): Promise<void> {
  const mail = client.handler("mail");
  await mail.pause();
  const calls: Promise<unknown>[] = [];
  for (let at = 0; at < 50 * 45; at += 1) {
    calls.push(mail.call(`stuck/mail/${at % 500}`, { json: {} }, { timeout: "2m" }));
    await setTimeout(20);
  }
  await Promise.all([mail.resume(), ...calls]);
}

/** This many timers come due at once, fifty in each log. Every log is a tenant of its own. */
export async function burstTimers(client: Timberline, count: number): Promise<void> {
  const timers = 50;
  const logs = Array.from({ length: count / timers }, (_, at) => `reminded-${at}/accounts/0`);
  const at = Date.now() + 5_000 + count / 4;
  await send(client, logs, { timers, at });
  await setTimeout(Math.max(0, at - Date.now()));
  await untilHandled(client, logs, 1 + timers);
}

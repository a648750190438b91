/** The work that a release has left in a cluster, and that today's build must go on with. Each runs once. */

import { expect } from "vitest";
import { producer } from "./fill.ts";
import { accountsOf, FAILED, histories, replaceLogs } from "./letters.ts";
import { append, call, eventually, get, logPath, type User } from "./user.ts";

export interface Filled {
  readonly prefixes: readonly string[];
  readonly hasNamedTimers: boolean;
}

type Work = (user: User, filled: Filled) => Promise<void>;

const inEach =
  (work: (user: User, prefix: string, filled: Filled) => Promise<void>): Work =>
  async (user, filled) => {
    for (const prefix of filled.prefixes) await work(user, prefix, filled);
  };

const fire = (user: User, log: string) => user.post("/v1/handlers/ledger/timers/fire", { log });
const retry = (user: User, log: string, handler = "ledger") =>
  user.post(`/v1/handlers/${handler}/dead-letters/retry`, { log });

const writers = inEach(async (user, prefix) => {
  const next = append(`${prefix}/producers`, [{ data: "d" }], producer("p", 1, 2));
  expect(await user.send(next)).toMatchObject({ start: 6, duplicate: false });
  expect(await user.send(next)).toMatchObject({ start: 6, duplicate: true });
  const fenced = append(`${prefix}/fenced`, [{ json: 1 }], {}, "?fencing_token=second");
  expect(await user.send(fenced)).toMatchObject({ start: 5 });
  expect(await user.send(append(`${prefix}/fork`, [{ json: 1 }]))).toMatchObject({ start: 6 });
  expect(await user.put(logPath(`${prefix}/deleted-too`))).toMatchObject({ created: true, tail: 3 });
  const consumer = `${logPath(`${prefix}/consumed`)}/consumers/moved`;
  const { version } = await user.send(get(consumer));
  const moved = await user.put(consumer, { position: 4 }, { "If-Match": `"${version}"` });
  expect(moved).toMatchObject({ position: 4 });
  await user.post(`/v1/stream/${prefix}/stream`, [{ id: 5 }], { "Stream-Seq": "c" });
  const stream = await user.send(get(`/v1/stream/${prefix}/stream?offset=-1`));
  expect(stream).toEqual([1, 2, 3, 4, 5].map((id) => ({ id })));
});

const calls = inEach(async (user, prefix, { hasNamedTimers }) => {
  const answer = await user.send(call(`${prefix}/accounts/calls`, { add: 32 }, "new"));
  expect(answer).toMatchObject({ duplicate: false, result: hasNamedTimers ? 55 : 39 });
});

const timers = inEach(async (user, prefix) => {
  const log = `${prefix}/accounts/timers`;
  expect(await fire(user, log)).toMatchObject({ count: 2 });
  await eventually(async () => {
    expect(await user.timers(log)).toEqual([]);
    expect(await user.values(`${prefix}/far`)).toEqual([{ ring: "far" }]);
  });
  expect(await fire(user, log)).toMatchObject({ count: 0 });
  await user.order(log, { add: 0 });
  expect((await user.account(log)).rung).toEqual(["own"]);
});

const namedTimers = inEach(async (user, prefix) => {
  const log = `${prefix}/accounts/named`;
  const waiting = async () => (await user.timers(log)).map(({ name }) => name).sort();
  const rung = async () => (await user.account(log)).rung.sort();
  await user.order(log, { cancel: "cancelled later" });
  await eventually(async () => expect(await waiting()).toEqual(["cron", "every", "once"]));
  await fire(user, log);
  await eventually(async () => {
    expect(await rung()).toEqual(["cron", "every", "once"]);
    expect(await waiting()).toEqual(["cron", "every"]);
  });
  await user.order(log, { cancel: "cron" });
  await fire(user, log);
  await eventually(async () => expect(await rung()).toEqual(["cron", "every", "every", "once"]));
  await user.order(log, { cancel: "every" });
  await eventually(async () => expect(await waiting()).toEqual([]));
});

/** The next ones need handlers that no longer fail. */
const mend = (user: User) => user.post("/mend");

const backlogs: Work = async (user, { prefixes }) => {
  expect(await user.send(get("/v1/handlers/paused"))).toMatchObject({ status: "paused" });
  await mend(user);
  for (const handler of ["paused", "careful"]) await user.post(`/v1/handlers/${handler}/resume`);
  for (const prefix of prefixes)
    await eventually(async () => {
      const waiting = call(`${prefix}/backlog`, { add: 4 }, "waiting", "?wait=0", "paused");
      expect(await user.send(waiting)).toMatchObject({ seq: 2, duplicate: true, result: 7 });
      expect((await user.account(`${prefix}/backlog`, "paused")).sum).toBe(7);
      expect((await user.account(`${prefix}/careful`, "careful")).sum).toBe(FAILED + 3);
    });
};

const replays = inEach(async (user, prefix) => {
  const [handler, log] = [`/v1/handlers/replay-${prefix}`, `${prefix}/events`];
  expect(await user.send(get(handler))).toMatchObject({ status: "paused", lag: 2 });
  await user.post(`${handler}/resume`);
  await user.send(append(log, [{ json: "new" }]));
  await eventually(async () => expect(await user.values(`${log}-seen`)).toEqual([0, 1, 2, 3]));
});

const lettersOfOutputs = inEach(async (user, prefix) => {
  await mend(user);
  await user.put(logPath(`${prefix}/deleted`));
  await retry(user, `${prefix}/accounts/refused`);
  await user.send(append(`${prefix}/orders`, [{ json: { add: 1 } }]));
  await eventually(async () => expect(await user.values(`${prefix}/invoices`)).toHaveLength(3));
  await retry(user, `${prefix}/orders`, "billing");
  await eventually(async () => {
    expect(await user.letters(`${prefix}/accounts/refused`)).toEqual([]);
    expect(await user.letters(`${prefix}/orders`, "billing")).toEqual([]);
    expect(await user.values(`${prefix}/deleted`)).toEqual([{ ring: "refused" }]);
    expect(await user.values(`${prefix}/invoices`)).toEqual([0, 2, 3, 1].map((order) => ({ order })));
  });
});

/** Retries the letter of a log, and waits until it is closed or has a new error. */
async function outcomeOfRetry(user: User, log: string) {
  const errors = async () => (await user.letters(log)).map(({ error }) => error);
  const [before, errorsBefore] = [await user.account(log), await errors()];
  expect(await retry(user, log), log).toMatchObject({ count: 1 });
  await eventually(async () => expect(await errors(), log).not.toEqual(errorsBefore));
  return { added: (await user.account(log)).sum - before.sum, errors: await errors() };
}

const ownLetters = inEach(async (user, prefix) => {
  await mend(user);
  const kept = histories.filter(({ replaced }) => replaced === "never").map(accountsOf(prefix).of);
  for (const log of [...kept, `${prefix}/accounts/restored`])
    expect.soft(await outcomeOfRetry(user, log), log).toEqual({ added: FAILED, errors: [] });
});

const foreignLetters = inEach(async (user, prefix) => {
  await mend(user);
  await replaceLogs(user, prefix, "after");
  const refused = { added: 0, errors: [expect.stringContaining("log is deleted")] };
  for (const log of histories.filter(({ replaced }) => replaced !== "never").map(accountsOf(prefix).of))
    expect.soft(await outcomeOfRetry(user, log), log).toEqual(refused);
});

/** The work that a release can leave, by the titles of its tests. */
export const workOf = ({ hasNamedTimers }: Filled): [string, Work][] =>
  Object.entries({
    "producers, consumers and streams go on": writers,
    "a new call adds to the old state": calls,
    "timers fire once": timers,
    ...(hasNamedTimers && { "named timers fire, repeat, and can be cancelled": namedTimers }),
    "a paused and a stopped handler go on where they were": backlogs,
    "a replay goes on, and emits nothing again": replays,
    "a retry stores the outputs of a dead letter once": lettersOfOutputs,
    "a retried dead letter reaches the state of its log": ownLetters,
    "a retried dead letter does not reach a later log of its name": foreignLetters,
  });

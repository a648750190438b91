/** The requests of customers. Each checks its answer, and throws `Finding`. */
import { isDeepStrictEqual } from "node:util";
import { handlerVerdicts } from "../../../../src/wording/verdicts/handlers.ts";
import { require } from "../../../simulation/checks/finding.ts";
import type { Book } from "./books.ts";
import { accountIn, keeperOf, type Order, type Release, refundIn } from "./releases.ts";
import { logPath, type Shop } from "./shop.ts";

function drawOrder(shop: Shop, release: Release, { log }: Book): Order {
  const { random, events } = shop;
  shop.books.accept(release, log, events.length);
  return {
    id: events.length,
    amount: random.between(1, 99),
    ...(random.chance(0.5) && refundIn(release.version)),
    ...(random.chance(0.2) && { refundTo: shop.anyBook().log }),
  };
}

export async function append(shop: Shop, book = shop.anyBook()): Promise<void> {
  const release = shop.random.pick(shop.running);
  const length = shop.random.between(1, 3);
  const records = Array.from({ length }, () => ({ json: drawOrder(shop, release, book) }));
  shop.note("append", book.log, release.uploadedAt, records);
  const { problem } = await shop.send(release, "POST", `${logPath(book.log)}/records`, { records });
  require(problem === null, "appends are accepted", () => `${book.log}: ${problem}`);
}

/** What a call must do now. */
export function prospectOf(shop: Shop, book: Book, caller: Release): "runs" | "is refused" | "may wait" {
  const { running } = shop;
  const handler = keeperOf(caller, book.log);
  const isAgreed = running.every((release) => keeperOf(release, book.log) === handler);
  const stored = handler && isAgreed && shop.stored(handler, book);
  if (!stored) return "may wait";

  const needed = stored.state?.version;
  if (running.every(({ version }) => version < (needed ?? 0))) return "is refused";
  const fits = ({ version, lacksSteps }: Release): boolean =>
    version >= Math.max(caller.version, needed ?? 0) && (!lacksSteps || (needed ?? version) >= version - 1);
  return running.every(fits) && stored.position === shop.read(book).tail ? "runs" : "may wait";
}

export async function call(shop: Shop, mustFail = false, book = shop.anyBook()): Promise<void> {
  const release = shop.random.pick(shop.running);
  const handler = keeperOf(release, book.log);
  if (handler === undefined) return;
  const prospect = prospectOf(shop, book, release);
  const json = drawOrder(shop, release, book);
  const isFailing = mustFail && prospect === "runs";

  shop.books.failing = isFailing ? json.id : null;
  const path = `handlers/${handler}/${logPath(book.log)}/calls?wait=${isFailing ? 10_000 : 500}`;
  const beganAt = shop.app.now;
  const { problem } = await shop.send(release, "POST", path, { json });
  const tookMs = shop.app.now - beganAt;
  shop.books.failing = null;
  if (problem === "call-failed") shop.books.failed.set(json.id, handler);
  shop.note(`call that ${prospect}: ${problem ?? "returned"}`, book.log, release.uploadedAt, json);

  const detail = () => `${book.log}: ${problem} after ${tookMs} ms`;
  if (isFailing)
    require(problem === "call-failed" && tookMs < 500, "a call that throws fails at once", detail);
  else if (prospect === "runs") require(problem === null, "only logs that need newer code wait", detail);
  else require(problem !== "call-failed", "a deployment fails no call", detail);
  if (prospect !== "is refused") return;
  shop.read(book);
  const isStored = [...book.orders.values()].some(({ id }) => id === json.id);
  require(problem === "handler-blocked" && !isStored, "a rollback refuses calls to newer states", detail);
}

/** Checks a log's balance. Returns the position of its state, or null if it can't be read. */
export async function checkBalance(shop: Shop, book: Book): Promise<number | null> {
  const { current, books } = shop;
  const handler = keeperOf(current, book.log);
  if (handler === undefined) return null;
  const mustAnswer = prospectOf(shop, book, current) === "runs";
  const { json, problem } = await shop.send(current, "GET", `handlers/${handler}/${logPath(book.log)}/state`);
  require(problem === null || !mustAnswer, "a state that fits the code can be read", () => `${problem}`);
  if (problem !== null) return null;
  const { state, position, start = 0 } = json;
  const detail = () => `${book.log} has ${JSON.stringify(json)} in ${handler}`;
  require((book.keeper ?? handler) === handler, "no handler takes over another's log", detail);

  const { earliest } = shop.read(book);
  const mayBeginLater = book.wasUnguarded && current.from !== null && start <= earliest;
  const isRightStart = book.isImported
    ? start === book.chosenStarts.get(handler)
    : start === book.start || (start > book.start && mayBeginLater);
  require(isRightStart, "a read says where its state began", detail);

  const actual = accountIn(state, current.version);
  const expected = books.expected(book, handler, start, position);
  const rule = actual.balance === expected.balance ? "nothing is sold twice" : "each balance is right";
  require(isDeepStrictEqual(actual, expected), rule, () => `${detail()}, not ${JSON.stringify(expected)}`);
  shop.note(position > start ? "right balance" : "initial state", book.log);
  return position;
}

/** A balance is right and up to date, or the status has a warning. */
export async function audit(shop: Shop, book = shop.anyBook()): Promise<void> {
  const { tail } = shop.read(book);
  await shop.app.pass(1_000);
  await checkBalance(shop, book);
  const keeper = book.keeper ?? keeperOf(shop.current, book.log);
  if (keeper === undefined) return;
  const position = shop.stored(keeper, book)?.position ?? book.start;
  const isRefusing = prospectOf(shop, book, shop.current) === "is refused";
  if (position >= tail && !isRefusing) return;

  const handlers = await shop.status();
  const verdicts = handlers.filter(({ name }) => name === keeper).flatMap(handlerVerdicts);
  const reasons = verdicts.filter(({ kind }) => kind !== "dead-letters");
  const isExplained = reasons.some(({ advice }) => !isRefusing || /deploy forward/i.test(advice));
  require(isExplained, "the status says why a log waits", () => `${book.log} ${JSON.stringify(handlers)}`);
  for (const { kind } of reasons) shop.note(`verdict: ${kind}`, book.log);
}

/** Reads of its state keep a log alive, and then it expires. */
export async function watchShortLivedLog(shop: Shop): Promise<void> {
  const { current, books } = shop;
  const book = books.open(`shop/rooms/short-${shop.events.length}`);
  books.all.delete(book.log);
  await shop.send(current, "PUT", logPath(book.log), { ttl_s: 10 });
  shop.note("short-lived log", book.log);
  if (prospectOf(shop, book, current) !== "runs") return;
  const path = `handlers/${keeperOf(current, book.log)}/${logPath(book.log)}/state`;
  for (const idleMs of [7_000, 7_000, 12_000]) {
    await shop.app.pass(idleMs);
    const { problem } = await shop.send(current, "GET", path);
    require((problem === null) === idleMs < 10_000, "a read of a state renews its log", () => `${problem}`);
  }
  shop.note("renewed log", book.log);
}

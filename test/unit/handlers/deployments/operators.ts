/** What developers and operators do: deployments, all that gives a log a gap or a past, and repairs. */
import type { HandlerError } from "../../../../src/client/handler-status.ts";
import { require } from "../../../simulation/checks/finding.ts";
import { covering } from "../../../simulation/workloads/handlers/journal.ts";
import { importLog } from "../../../support/handlers/leader/restoring.ts";
import { range } from "../../../support/range.ts";
import { awaitsOperator, type Book } from "./books.ts";
import { append, prospectOf } from "./customers.ts";
import { keeperOf, layouts, type Release, VERSION_MAX } from "./releases.ts";
import { logPath, type Shop } from "./shop.ts";

/** Deploys a release everywhere, only to the Worker so far, or to a part of the objects for good. */
async function rollOut(shop: Shop, release: Release): Promise<void> {
  const { random, current } = shop;
  const way = random.pick(["whole", "whole", "unfinished", "gradual"]);
  const draw = () => (way === "gradual" ? random.pick([current, release]) : release);
  const [node, runners] = [draw(), draw()];
  shop.note(`deployment: ${way}`, release, node.uploadedAt, runners.uploadedAt);
  if (way === "unfinished") shop.offer(release);
  else await shop.deploy(release, node, runners);
}

export const deployUnchanged = (shop: Shop) => rollOut(shop, shop.upload({}));

export const rollBack = (shop: Shop) => rollOut(shop, shop.random.pick(shop.releases.slice(-3)));

export const toggleMailer = (shop: Shop) =>
  rollOut(shop, shop.upload({ hasMailer: !shop.current.hasMailer }));

export function migrate(shop: Shop): Promise<void> {
  const version = Math.min(VERSION_MAX, shop.current.version + 1);
  return rollOut(shop, shop.upload({ version, lacksSteps: shop.random.chance(0.3) }));
}

export function changeLayout(shop: Shop): Promise<void> {
  const all = Object.keys(layouts) as Release["layout"][];
  return rollOut(shop, shop.upload({ layout: shop.random.pick([...all, "whole", "divided"]) }));
}

/** A new field comes without a new version. Runners can only get its code after half a minute. */
export async function addField(shop: Shop): Promise<void> {
  const { current: old, books } = shop;
  const book = shop.open(`shop/rooms/tipped-${shop.events.length}`);
  shop.note("new field", book.log);
  await shop.send(old, "PUT", logPath(book.log));
  await shop.deploy(old);
  if (prospectOf(shop, book, old) !== "runs") return;
  const release = shop.upload({ hasTips: true });
  shop.offer(release, old);
  books.accept(release, book.log, 0);
  const records = [{ json: { id: 0, amount: 1, tip: 1 } }];
  await shop.send(release, "POST", `${logPath(book.log)}/records`, { records });
  await shop.app.pass(30_000);
  shop.offer(release);
  await shop.app.pass(15_000);
  require(book.keeper !== null, "a runner gets new code by itself", () => book.log);
  // Without a version, nothing protects this record from a later rollback.
  await startAgain(shop, book);
}

/** Deletes a log, and creates another one with its name. */
export async function startAgain(shop: Shop, { log } = shop.anyBook()): Promise<void> {
  if (shop.events.some(({ kind, detail }) => kind === "fork" && detail.includes(log))) return;
  shop.note("new incarnation", log);
  await shop.send(shop.current, "DELETE", logPath(log));
  await shop.app.pass(10);
  const { json } = await shop.send(shop.current, "PUT", logPath(log));
  shop.open(log, json.tail);
}

export async function limitRetention(shop: Shop): Promise<void> {
  const book = shop.anyBook();
  shop.note("retention", book.log);
  await shop.send(shop.current, "PUT", logPath(book.log), { retention: { records: 1 } });
  await append(shop, book);
}

export async function trim(shop: Shop): Promise<void> {
  await shop.app.pass(100);
  const book = shop.anyBook();
  const stored = book.keeper === null ? null : shop.stored(book.keeper, book);
  if (stored === null) return;
  const { earliest, tail: before } = shop.read(book);
  const force = shop.random.chance(0.5);
  const { problem } = await shop.send(shop.current, "POST", `${logPath(book.log)}/trim`, { before, force });
  shop.note(`trim: ${problem ?? "done"}`, book.log, before, force);
  if (!force || earliest >= before) return;
  const letters = shop.gapLetters(book.keeper ?? "", book);
  for (const seq of range(Math.max(stored.position, earliest), before)) {
    require(covering(letters, book.log, seq).length > 0, "a forced trim leaves a letter", () => `${seq}`);
    book.skipped.add(seq);
  }
  // Suppose that `seats` is blocked until the data of `booking` is deleted. The trim passes it too, and
  // leaves it a dead letter. When it takes the log over, its balance lacks these records.
  for (const handler of new Set(Object.values(layouts).flatMap(Object.keys)))
    if (handler !== book.keeper) book.forcedGaps.set(handler, shop.gapLetters(handler, book));
}

export async function fork(shop: Shop): Promise<void> {
  const source = shop.anyBook();
  const log = `shop/seats/fork-${shop.events.length}`;
  shop.note("fork", source.log, log);
  const { json } = await shop.send(shop.current, "PUT", logPath(log), { fork: { source: source.log } });
  shop.open(log, json.tail);
}

export async function exportAndImport(shop: Shop): Promise<void> {
  const source = shop.anyBook();
  const { earliest, batches } = shop.read(source);
  const book = shop.open(`shop/seats/copy-${shop.events.length}`, earliest);
  book.isImported = true;
  shop.note("import", source.log, book.log);
  importLog(shop.app, book.log, earliest, batches);
  await shop.app.pass(100);
  if (shop.random.chance(0.5)) await startImported(shop, book);
}

/** Says where the state of an imported log starts, if the deployment allows that. */
export async function startImported(shop: Shop, book: Book): Promise<void> {
  const { log } = book;
  const handler = keeperOf(shop.current, log);
  if (handler === undefined || !awaitsOperator(book, handler)) return;
  const { earliest, tail } = shop.read(book);
  const seq = shop.random.pick([earliest, earliest, tail]);
  book.chosenStarts.set(handler, seq);
  const { problem } = await shop.send(shop.current, "POST", `handlers/${handler}/replay`, { log, seq });
  shop.note(`start of an import: ${problem ?? "done"}`, log, seq);
  if (problem !== null) book.chosenStarts.delete(handler);
}

export async function restoreBackup(shop: Shop): Promise<void> {
  shop.note("restore");
  await shop.app.pass(1_000);
  await shop.moveToNewCluster();
}

/** Finishes the deployment, and deletes all data that its handlers don't cover. */
export async function deleteUncovered(shop: Shop): Promise<void> {
  const { current, books } = shop;
  await shop.deploy(current);
  for (const { name, status } of await shop.status()) {
    if (status === "blocked") continue;
    const isRemoved = status === "removed";
    shop.note(isRemoved ? "rm" : "rm --uncovered", name);
    books.forget(name, (log) => isRemoved || (name !== "mailer" && keeperOf(current, log) !== name));
    const { json } = await shop.send(
      current,
      "DELETE",
      `handlers/${name}${isRemoved ? "" : "?uncovered=true"}`,
    );
    require(json.done, "data can be deleted", () => JSON.stringify(json));
  }
  await shop.app.pass(1_000);
}

/** `handlers rm`, between two deployments. */
export async function startAfresh(shop: Shop): Promise<void> {
  const { layout } = shop.current;
  shop.offer(shop.upload({ layout: "removed" }));
  await deleteUncovered(shop);
  await shop.deploy(shop.upload({ layout }));
}

/** Does what the errors of stopped logs say. Returns whether there were any. */
export async function repairStopped(shop: Shop): Promise<boolean> {
  const stops = (await shop.status()).flatMap(({ name, logs }) =>
    logs.flatMap(({ status, lastError }) => (status === "stopped" && lastError ? { name, lastError } : [])),
  );
  for (const { name, lastError } of stops) await repair(shop, name, lastError);
  await shop.app.pass(1_000);
  return stops.length > 0;
}

async function repair(shop: Shop, handler: string, { log, seq, skipTo, message }: HandlerError) {
  const { books } = shop;
  const book = books.all.get(log);
  if (book === undefined || skipTo === null) throw new Error(`${log} has stopped: ${message}`);
  const isGap = message.includes("trimmed");
  const rule = isGap ? "retention waits for each state" : "only a call without an outcome stops its log";
  require(book.wasUnguarded || (book.isImported && !isGap), rule, () => `${log}: ${message}`);

  shop.read(book);
  const mustSkip =
    isGap || [...book.orders].some(([at, order]) => at >= seq && books.hasFailed(order, handler));
  const from = mustSkip ? skipTo : seq;
  shop.note(`repair: ${mustSkip ? "skip" : "apply"} ${isGap ? "a gap" : "an old call"}`, log, seq);
  book.keeper ??= handler;
  for (const skipped of range(seq, from)) book.skipped.add(skipped);
  const { json, problem } = await shop.send(shop.current, "POST", `handlers/${handler}/replay`, {
    log,
    seq: from,
  });
  require(problem === null, "an error's advice works", () => JSON.stringify(json));
}

import { expect, test } from "vitest";
import {
  defineHandler,
  type HandlerContext,
  type HandlerRecord,
} from "../../../../src/handlers/runner/definition.ts";
import { NonRetryableError } from "../../../../src/handlers/runner/errors.ts";
import { HandlerApp, minuteMs, nameIn } from "../../../support/handlers/leader/handler-app.ts";
import { fileOf, laterApp, restore } from "../../../support/handlers/leader/restoring.ts";

const charges = nameIn("main~8", "charges");

/** One handler emits two identical charges for each record, and another pays them. */
async function deployShop(app: HandlerApp) {
  const shop = { keys: [] as string[], isBroken: false };
  const bill = ({ json }: HandlerRecord, { emit, log }: HandlerContext): void => {
    if (shop.isBroken) throw new NonRetryableError("A bug.");
    if (json === "later") emit(log, { json: "now" }, { delay: "10m" });
    else for (const _ of [1, 2]) emit(charges, { json: 5 });
  };
  const pay = ({ id }: HandlerRecord) => shop.keys.push(id);
  await app.deployAll([
    defineHandler("bill", { logs: "in/*" }, { form: "record", run: bill }),
    defineHandler("pay", { logs: charges }, { form: "record", run: pay }),
  ]);
  return shop;
}

test("a restore repeats the charges of a timer, a dead letter and a backlog with the same ids", async () => {
  const [source, shards] = [nameIn("main", "in/"), ["main", "main~8"]];
  const [original, copy] = [new HandlerApp(), await laterApp()];
  const [before, after] = [await deployShop(original), await deployShop(copy)];
  original.append(source, "later");
  await original.pass(minuteMs);
  before.isBroken = true;
  original.append(source, "now");
  await original.pass(minuteMs);
  before.isBroken = false;
  original.operate({ kind: "pause", at: 1 });
  original.append(source, "now", "later");
  copy.split();
  await restore(copy, await fileOf(original), { shards });

  for (const app of [original, copy]) {
    app.operate({ kind: "resume", at: 9 });
    app.redrive();
    await app.pass(20 * minuteMs);
  }
  expect(new Set(before.keys).size).toBe(8);
  expect(after.keys.toSorted()).toEqual(before.keys.toSorted());
});

test("each replay that emits makes new ids, also by way of a dead letter", async () => {
  const app = new HandlerApp();
  const shop = await deployShop(app);
  app.append("in/a", "now");
  for (const isBroken of [false, false, true]) {
    await app.pass(minuteMs);
    shop.isBroken = isBroken;
    app.operate({ kind: "replay", log: "in/a", from: { seq: 0 }, emits: true, at: app.now });
  }
  await app.pass(minuteMs);
  shop.isBroken = false;
  app.redrive();
  await app.pass(minuteMs);
  expect([shop.keys.length, new Set(shop.keys).size]).toEqual([8, 8]);
});

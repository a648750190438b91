import { Timberline } from "timberline/client";
import { type LocalTimberline, startTimberline } from "timberline/testing";
import { afterAll, beforeAll, expect, test } from "vitest";

let timberline: LocalTimberline;
beforeAll(async () => {
  timberline = await startTimberline();
}, 60_000);
afterAll(() => timberline.stop());

test("an order is there exactly once, though the leader crashes", async () => {
  const orders = new Timberline({ url: timberline.url }).log("orders");
  await orders.create();
  await Promise.all([orders.append({ json: { id: 1 } }), timberline.crash()]);
  const { records } = await orders.page();
  expect(records.map(({ json }) => json)).toEqual([{ id: 1 }]);
});

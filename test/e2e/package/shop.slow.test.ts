import { afterAll, beforeAll, expect, test } from "vitest";
import { Shop } from "../../support/package/shop.ts";

const shop = new Shop();
beforeAll(async () => {
  shop.copyWithout();
  await shop.init();
});
afterAll(() => shop.remove());

test("the shop's own tests pass with Cloudflare's Vitest plugin", async () => {
  expect(await shop.run("npm", "test")).toContain("7 passed");
});

test("the shop has sound types, and its build can be deployed", async () => {
  await shop.run("npm", "run", "build");
  expect(await shop.run("npx", "wrangler", "deploy", "--dry-run")).toContain("env.DB");
});

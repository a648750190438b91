import { expect, onTestFinished, test, vi } from "vitest";
import { checkedAdvance, checkedSubtract, softInvariants } from "../../../src/base/soft-invariant.ts";
import { PermitPool } from "../../../src/isolate/permit-pool.ts";
import { Leader } from "../../support/node/leader.ts";

test("a count below zero, or a position that goes back, fails a test", () => {
  expect([checkedSubtract(2, 2, "the count"), checkedAdvance(2, 2, "the position")]).toEqual([0, 2]);
  expect(() => checkedSubtract(2, 3, "the count")).toThrow("the count went below zero");
  expect(() => checkedAdvance(2, 1, "the position")).toThrow("the position went back");
});

test("in production a broken one is counted in a node's measures, and only the first is logged", () => {
  Object.assign(softInvariants, { broken: 0, areFatal: false });
  const logged = vi.spyOn(console, "error").mockImplementation(() => {});
  onTestFinished(() => {
    softInvariants.areFatal = true;
    logged.mockRestore();
  });
  const pool = new PermitPool(10);
  pool.giveBack({ tenant: "a" }, 1);
  pool.giveBack({ tenant: "b" }, 1);
  expect(new Leader().node.measures?.brokenInvariants).toBe(2);
  expect(logged).toHaveBeenCalledOnce();
});

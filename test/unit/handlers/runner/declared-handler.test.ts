import { expect, expectTypeOf, it } from "vitest";
import * as z from "zod";
import type { TypesOf } from "../../../../src/client/calls.ts";
import { type DeclaredHandler, defineLog, type Handler, Timberline } from "../../../../src/client/index.ts";
import { runAsHandler } from "../../../../src/handlers/isolate/running-handler.ts";
import { createDeclaredHandler } from "../../../../src/handlers/runner/declared-handler.ts";
import type { HandlerRecord } from "../../../../src/handlers/runner/definition.ts";
import { handle, handleBatch } from "./declaring.ts";

const accounts = defineLog("accounts/:id", z.object({ amount: z.string().transform(Number) }));
const client = new Timberline({ url: "http://log", fetch: async () => Response.json({ seq: 0, result: 1 }) });

it("infers the types of the record, the state, the result and the parameters", () => {
  const ledger = () =>
    handle("ledger", { logs: accounts, state: { balance: 0 } }, async ({ json }, { state }) => ({
      paid: state.balance >= json.amount,
    }));
  type Ledger = ReturnType<typeof ledger>;
  expectTypeOf<Ledger>().toEqualTypeOf<
    DeclaredHandler<{ amount: string }, { balance: number }, { paid: boolean }, "id">
  >();
  expectTypeOf<{ name: "anna" }>().not.toExtend<Parameters<Ledger["call"]>[0]>();
  expectTypeOf(client.handler<Ledger>("ledger")).toEqualTypeOf<
    Handler<{ amount: string }, { balance: number }, { paid: boolean }>
  >();
  expectTypeOf(client.handler("ledger").call).returns.resolves.toBeUnknown();

  const counter = () =>
    handleBatch("counter", { logs: "clicks", schema: z.int() }, (clicks) => clicks.length);
  expectTypeOf(counter).returns.toEqualTypeOf<DeclaredHandler<number, undefined, number>>();
  const untyped = () => handle<string>("notes", { logs: "notes" }, () => {});
  expectTypeOf(untyped).returns.toEqualTypeOf<DeclaredHandler<string, undefined>>();
});

it("types a handler with state and no schema, by an annotation or by type arguments", () => {
  const options = { logs: "sales", state: { sum: 0 } };
  type Totals = DeclaredHandler<number, { sum: number }, number>;
  const annotated = () =>
    handle("totals", options, ({ json }: HandlerRecord<number>, { state }) => state.sum + json);
  expectTypeOf(annotated).returns.toEqualTypeOf<Totals>();
  const explicit = () =>
    handle<number, { RATE: number }, { sum: number }, number>(
      "totals",
      options,
      ({ json }, { state, env }) => state.sum + env.RATE * json,
    );
  expectTypeOf(explicit).returns.toEqualTypeOf<Totals>();
});

it("infers what users may send and see, without narrowing what the function gets", () => {
  const options = { logs: "lots/*", schema: z.int().or(z.literal("paid")), state: { high: 0, reserve: 0 } };
  const auction = () =>
    handle("auction", { ...options, expose: { call: z.int(), state: ["high"] } }, ({ json }) => json);
  type Types = TypesOf<ReturnType<typeof auction>>;
  expectTypeOf<Types["exposedRecord"]>().toEqualTypeOf<number>();
  expectTypeOf<Types["exposedState"]>().toEqualTypeOf<{ high: number }>();
  expectTypeOf<Types["result"]>().toEqualTypeOf<number | "paid">();
  // @ts-expect-error: the state has no such field
  expectTypeOf(() => handle("auction", { ...options, expose: { state: ["hihg"] } }, () => {}));
});

it("refuses a call from a handler's function, until that has returned", async () => {
  const call = () => createDeclaredHandler(client, "ledger", accounts).call({ id: "anna" }, { json: 1 });
  const running = { handler: "ledger", isOver: false };
  await expect(runAsHandler(running, call)).rejects.toThrow("could wait for itself");
  expect(await runAsHandler({ ...running, isOver: true }, call)).toBe(1);
});

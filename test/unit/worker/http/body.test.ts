import fc from "fast-check";
import { expect, test } from "vitest";
import {
  accounts,
  type MemoryAccount,
  type Permit,
  SMALL_BYTES,
  WorkingSet,
  workingSets,
} from "../../../../src/worker/http/account.ts";
import { readRawBody } from "../../../../src/worker/http/body.ts";

const BYTES_MAX = 1_000_000;
const pattern = new Uint8Array(BYTES_MAX).map((_, at) => at % 251);

/** A tenant's request, whose body the test sends. `bill` has what the request holds, and has paid for. */
function upload(declared: number, isByteStream: boolean) {
  const { promise: sender, resolve: start } = Promise.withResolvers<ReadableByteStreamController>();
  const body = new ReadableStream({ start, ...(isByteStream && { type: "bytes" }) } as UnderlyingByteSource);
  const init = { method: "POST", headers: { "Content-Length": `${declared}` }, body, duplex: "half" };
  const request = new Request("https://timberline/", init);
  const bill = { held: 0, paid: 0 };
  const hold = (bytes: number): boolean => {
    bill.held = bytes;
    return true;
  };
  workingSets.set(request, new WorkingSet(request, { hold } as Permit));
  const payForBody = (bytes: number): void => {
    bill.paid += bytes;
  };
  accounts.set(request, { payForBody } as MemoryAccount);
  return { sender, bill, reading: readRawBody(request, BYTES_MAX, 0) };
}

test("a large body is read whole and charged, however it is cut, unless it has another length than declared", async () => {
  const aroundPieces = fc.tuple(fc.integer({ min: 2, max: 3 }), fc.integer({ min: -2, max: 2 }));
  const lengths = aroundPieces.map(([pieces, more]) => pieces * SMALL_BYTES + more);
  const chunkLengths = fc.integer({ min: 1_000, max: 200_000 });
  const surpluses = fc.constantFrom(0, 0, -1, 1, -SMALL_BYTES, SMALL_BYTES);
  await fc.assert(
    fc.asyncProperty(
      lengths,
      chunkLengths,
      surpluses,
      fc.boolean(),
      async (declared, step, surplus, isBytes) => {
        const sent = pattern.subarray(0, declared + surplus);
        const { sender, bill, reading } = upload(declared, isBytes);
        const controller = await sender;
        for (let at = 0; at < sent.length; at += step) controller.enqueue(sent.slice(at, at + step));
        controller.close();
        controller.byobRequest?.respond(0);
        if (surplus !== 0) {
          await expect(reading).rejects.toThrow("cut off");
          return;
        }
        expect(Buffer.compare(await reading, sent)).toBe(0);
        expect(Math.min(bill.held, bill.paid)).toBeGreaterThanOrEqual(declared);
      },
    ),
    { numRuns: 40 },
  );
});

test("a large body that is only declared holds as much as a small one, and costs no time", async () => {
  const { sender, bill, reading } = upload(BYTES_MAX, true);
  const controller = await sender;
  expect(bill).toEqual({ held: SMALL_BYTES, paid: 0 });
  controller.error(new Error("the client is gone"));
  await expect(reading).rejects.toThrow("cut off");
});

test.each([true, false])("a large body that drips is refused (byte stream: %s)", async (isByteStream) => {
  const { sender, reading } = upload(BYTES_MAX, isByteStream);
  const controller = await sender;
  let outcome: unknown;
  reading.catch((error) => {
    outcome = error;
  });
  for (let sent = 0; sent < 5_000 && outcome === undefined; sent += 1) {
    controller.enqueue(new Uint8Array(1));
    await new Promise((resolve) => setImmediate(resolve));
  }
  expect(String(outcome)).toContain("too many small chunks");
});

import { describe, expect, test } from "vitest";
import { ProblemError } from "../../../../src/protocol/http/problem.ts";
import type { PageResult } from "../../../../src/protocol/transport/requests.ts";
import { plans } from "../../../../src/tools/strict/rules.ts";
import { type EventSource, pageEvents, STREAM_MS } from "../../../../src/worker/streams/live.ts";
import { pageOf, text } from "../../../support/worker/streams/pages.ts";

/** Returns these pages, one after the other, and counts how many were requested. */
class Pages implements EventSource {
  time = 0;
  isClosed = false;
  expiresAt: number | null = null;
  readonly asked: { readonly seq: number; readonly waitMs: number }[] = [];
  readonly #pages: (PageResult | Error)[];

  constructor(...pages: (PageResult | Error)[]) {
    this.#pages = pages;
  }

  now(): number {
    return this.time;
  }

  async follow(seq: number, waitMs: number): Promise<PageResult> {
    this.asked.push({ seq, waitMs });
    const page = this.#pages.shift() ?? pageOf([], { from: seq });
    if (page instanceof Error) throw page;
    return page;
  }

  close(): void {
    this.isClosed = true;
  }

  eventsOf(page: PageResult): string {
    return `${page.from}-${page.next};`;
  }
}

const read = (stream: ReadableStream<Uint8Array>): Promise<string> => new Response(stream).text();
const closed = pageOf([text("z")], { from: 2, closed: true });

describe("an event stream", () => {
  test("continues where the last page ended, until the stream is closed and all of it is sent", async () => {
    const pages = new Pages(pageOf([text("b")], { from: 1, tail: 3, closed: true }), closed);
    expect(await read(pageEvents(pageOf([text("a")]), pages))).toBe("0-1;1-2;2-3;");
    expect(pages.asked.map(({ seq }) => seq)).toEqual([1, 2]);
  });

  test("of a busy stream ends before it uses up the subrequests of the free plan", async () => {
    const busy = Array.from({ length: plans.free.calls }, (_, from) => pageOf([text("a")], { from }));
    const pages = new Pages(...busy, closed);
    await read(pageEvents(pageOf([]), pages));
    // A page may take a read, a renewal and a wait.
    expect(3 * pages.asked.length).toBeLessThan(plans.free.calls);
  });

  test("of a closed stream without remaining records says so, and ends", async () => {
    const pages = new Pages();
    expect(await read(pageEvents(pageOf([], { from: 3, closed: true }), pages))).toBe("3-3;");
    expect(pages.asked).toEqual([]);
  });

  test("reads the next page only when the reader wants it", async () => {
    const pages = new Pages();
    const reader = pageEvents(pageOf([text("a")], { tail: 9 }), pages).getReader();
    await reader.read();
    expect(pages.asked).toHaveLength(0);
    await reader.read();
    expect(pages.asked).toHaveLength(1);
    await reader.cancel();
    await expect.poll(() => pages.isClosed).toBe(true);
    expect(pages.asked).toHaveLength(1);
  });

  test("ends when its time is over, and waits no longer", async () => {
    const pages = new Pages();
    const reader = pageEvents(pageOf([]), pages).getReader();
    await reader.read();
    pages.time = STREAM_MS - 5;
    await reader.read();
    expect(pages.asked).toEqual([{ seq: 0, waitMs: 5 }]);
    pages.time = STREAM_MS;
    expect((await reader.read()).done).toBe(true);
    expect(pages.asked).toHaveLength(1);
  });

  test("ends when its token expires, and reads nothing after that", async () => {
    const pages = new Pages(pageOf([text("b")], { from: 1, tail: 9 }));
    pages.expiresAt = 10;
    const reader = pageEvents(pageOf([text("a")], { tail: 9 }), pages).getReader();
    await reader.read();
    await reader.read();
    expect(pages.asked).toEqual([{ seq: 1, waitMs: 10 }]);
    pages.time = 10;
    expect((await reader.read()).done).toBe(true);
    expect(pages.asked).toHaveLength(1);
  });

  test("ends if a page can't be read", async () => {
    const pages = new Pages(new ProblemError("log-not-found", "gone"));
    expect(await read(pageEvents(pageOf([text("a")]), pages))).toBe("0-1;");
  });

  test("does not hide a fault of the server", async () => {
    const pages = new Pages(new Error("broken"));
    await expect(read(pageEvents(pageOf([text("a")]), pages))).rejects.toThrow("broken");
  });
});

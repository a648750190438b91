import { expect, test, vi } from "vitest";
import type { Status } from "../../../../../src/protocol/transport/status.ts";
import { withLog } from "../../../../support/worker/api/harness.ts";

test.each([
  ["wakes", { storageIsExhausted: false, storageBytes: 10 }, [1]],
  ["does not wake", { storageIsExhausted: true, storageBytes: 10 }, []],
  ["does not wake", { storageIsExhausted: false, storageBytes: 99 }, []],
])(
  "the status %s a leader that counts the storage as full, if its nodes report %o",
  async (_, own, woken) => {
    const api = await withLog();
    const status = api.nodes.status.bind(api.nodes);
    const measures = { ...own, storageIsFull: true, storageLimitBytes: 100 };
    vi.spyOn(api.nodes, "status").mockImplementation(
      async (to) => ({ ...(await status(to)), asleep: true, measures }) as Status,
    );
    api.nodes.asked.length = 0;
    await api.send("GET", "/v1/cluster");
    expect(api.nodes.asked.map(({ node }) => node)).toEqual(woken);
  },
);

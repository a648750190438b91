import { expect, test } from "vitest";
import { Timberline } from "../../../src/client/index.ts";
import { useCluster } from "../../support/cluster/local-cluster.ts";

const cluster = useCluster();

const SESSIONS = 8;
const IN_FLIGHT = 32;
const FLOOD_MS = 4_000;

// No event cancels the timer with which a session waits for more appends (decision 70). If those timers
// always overlapped, each would move the clock by only a millisecond.
test("a flood of small appends in sessions is stored, and the leader's clock keeps going", async () => {
  const beganAt = Date.now();
  const flood = async (name: string): Promise<number> => {
    const log = new Timberline({ url: cluster.url }).log(name);
    const producer = log.producer({ batchRecords: 1 });
    let sent = 0;
    const send = async (): Promise<void> => {
      let sentAt: number;
      do {
        sentAt = Date.now();
        await producer.append({ json: sent++ });
      } while (sentAt < beganAt + FLOOD_MS);
    };
    await Promise.all(Array.from({ length: IN_FLIGHT }, send));
    await producer.close();
    const [last] = (await log.page({ from: { last: 1 } })).records;
    expect(last).toMatchObject({ seq: sent - 1, json: sent - 1 });
    return Number(last?.timestamp);
  };
  const timestamps = await Promise.all(Array.from({ length: SESSIONS }, (_, at) => flood(`flood-${at}`)));
  expect(Math.min(...timestamps) - beganAt).toBeGreaterThan(FLOOD_MS / 2);
});

import { expect, test } from "vitest";
import { Timberline } from "../../../src/client/index.ts";
import { useCluster } from "../../support/cluster/local-cluster.ts";

const cluster = useCluster();

const SESSIONS = 8;
const IN_FLIGHT = 32;
const ROUNDS = 16;
/** The clock may lag by this many appends of a sender. We count them, because machines differ in speed. */
const LAG_ROUNDS = 5;

// Once the sessions are out of step, one of them always waits for more appends (decision 70). That only
// happens by chance here. `unit/isolate/held-clock.test.ts` forces it.
test("a flood of small appends in sessions is stored, and the leader's clock keeps going", async () => {
  const flood = async (name: string): Promise<void> => {
    const log = new Timberline({ url: cluster.url }).log(name);
    const producer = log.producer({ batchRecords: 1 });
    let sent = 0;
    const send = async (): Promise<void> => {
      const sentAt: number[] = [];
      for (let round = 0; round < ROUNDS; round += 1) {
        sentAt.push(Date.now());
        const { timestamp } = await producer.append({ json: sent++ });
        expect(timestamp).toBeGreaterThanOrEqual(sentAt[round - LAG_ROUNDS] ?? 0);
      }
    };
    await Promise.all(Array.from({ length: IN_FLIGHT }, send));
    await producer.close();
    const [last] = (await log.page({ from: { last: 1 } })).records;
    expect(last).toMatchObject({ seq: sent - 1, json: sent - 1 });
  };
  await Promise.all(Array.from({ length: SESSIONS }, (_, at) => flood(`flood-${at}`)));
});

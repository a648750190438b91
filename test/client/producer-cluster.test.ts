import { afterAll, beforeAll, expect, it } from "vitest";
import { Timberline } from "../../src/client/timberline.ts";
import { crashLeader } from "../../src/tools/local/requests.ts";
import { Line } from "../chaos/world/line.ts";
import { useCluster } from "../cluster/local-cluster.ts";
import { Random } from "../simulation/world/random.ts";

const count = 10_000;

const cluster = useCluster();
const line = new Line(
  new Random(1),
  () => cluster.url,
  () => {},
);
beforeAll(() => line.start());
afterAll(() => line.stop());

it("a producer's records are there once and in order, though connections break at any byte and leaders crash", async () => {
  const log = new Timberline({ url: line.url }).log("log");
  await log.create();
  const producer = log.producer({ batchRecords: 20 });
  const expected = Array.from({ length: count }, (_, i) => i);
  const positions: Promise<number>[] = [];
  for (const json of expected) {
    positions.push(producer.append({ json }).then(({ seq }) => seq));
    if (json % 500 !== 499) continue;
    // The first of these are stored, and the last are in flight.
    await positions[json - 400];
    if (json % 2_500 === 2_499) await crashLeader(cluster.url);
    else line.cut();
  }
  await producer.close();
  expect(await Promise.all(positions)).toEqual(expected);
  line.calm();
  const stored = await Array.fromAsync(log.read(), ({ json }) => json);
  expect(stored).toEqual(expected);
});

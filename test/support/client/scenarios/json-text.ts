import { clientOf, expectEqual, type Scenario } from "./scenario.ts";

/** JavaScript would round this number, and drop the blank. */
const jsonText = '{"id": 674342688083283970}';

export const jsonKeepsItsText: Scenario = async (setting) => {
  const client = clientOf(setting);
  const [log, copy] = [client.log("scenario-text"), client.log("scenario-text-copy")];
  await log.append({ jsonText });
  const producer = copy.producer();
  // A live reader gets its first record in a page, and only later ones over its own transport.
  for (const via of [{}, { via: "events" }, { via: "poll" }] as const) {
    let seen = 0;
    for await (const record of log.tail({ from: { last: 1 }, ...via })) {
      await producer.append(record);
      if (++seen === 3) break;
      await log.append(record);
    }
  }
  await producer.close();
  for await (const record of log.consume("copier")) {
    await copy.append(record);
    break;
  }
  const texts = (await copy.page()).records.map((record) => record.jsonText);
  expectEqual(texts, Array(10).fill(jsonText), "the copies");
};

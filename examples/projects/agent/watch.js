// Prints the events of an agent until its answer ends: node watch.js NAME [FROM]
import { Timberline } from "timberline/client";

const [agent, from = "0"] = process.argv.slice(2);
const { TIMBERLINE_URL: url = "http://127.0.0.1:8787" } = process.env;
const log = new Timberline({ url: `${url}/log` }).log(`agents/guest/${agent}`);
for await (const { seq, json } of log.tail({ from: Number(from) })) {
  console.log(seq, JSON.stringify(json));
  if (["done", "failed"].includes(json.type)) break;
}

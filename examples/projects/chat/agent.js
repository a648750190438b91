/**
 * A program in the room. It answers each message that begins with "@agent" once, even if it was away, or dies
 * meanwhile.
 *
 *     npx node agent.js
 */
import { isProblem, Timberline } from "timberline/client";

const { ROOM_URL = "http://127.0.0.1:8787", AGENT_PASSWORD = "" } = process.env;
const headers = () => ({ Authorization: `Basic ${btoa(`agent:${AGENT_PASSWORD}`)}` });
const room = new Timberline({ url: `${ROOM_URL}/log`, headers }).log("room");
await room.create();

for await (const { seq, json } of room.consume("agent")) {
  if (!json.text.startsWith("@agent")) continue;
  // Ask a model here.
  const text = `${json.name}, your message has ${json.text.length} characters.`;
  await room.append({ json: { name: "agent", text } }, { id: `answer-${seq}` }).catch((error) => {
    // An earlier run has answered this message in other words.
    if (!isProblem(error, "batch-mismatch")) throw error;
  });
}

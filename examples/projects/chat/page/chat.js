/** Runs in the page: shows the last messages and each new one, and sends what is typed. */
import { Timberline } from "timberline/client";
import { emptyRoom, roomAfter } from "../room.ts";

const form = document.querySelector("form");

/**
 * Sends the message that is noted until it is there. It keeps its id, so it is there once, however often it
 * is sent, and even if the page is loaded again meanwhile.
 */
async function send() {
  const { id, text } = sessionStorage;
  if (id === undefined) return;
  const answer = await fetch(`messages/${id}`, { method: "PUT", body: text }).catch(() => null);
  if (answer === null || answer.status >= 500) return setTimeout(send, 1_000);
  if (!answer.ok) alert(await answer.text());
  sessionStorage.clear();
  form.reset();
  form.text.readOnly = false;
}

form.addEventListener("submit", (event) => {
  event.preventDefault();
  if (form.text.readOnly) return;
  form.text.readOnly = true;
  Object.assign(sessionStorage, { id: crypto.randomUUID(), text: form.text.value });
  send();
});
send();

let room = emptyRoom;
let hasCaughtUp = false;

function show() {
  const items = room.messages.map(({ name, text }) =>
    Object.assign(document.createElement("li"), { textContent: `${name}: ${text}` }),
  );
  document.querySelector("ol").replaceChildren(...items);
  document.querySelector("p").textContent = `Who has written: ${room.people.join(", ") || "nobody yet"}`;
}

// The page shows nothing old: it draws the room once it is up to date, and then after each message.
function onCaughtUp() {
  hasCaughtUp = true;
  show();
}

const log = new Timberline({ url: new URL("log", location.href) }).log("room");
for await (const item of log.tail({ from: "snapshot", onCaughtUp })) {
  room = roomAfter(room, item);
  if (hasCaughtUp) show();
}

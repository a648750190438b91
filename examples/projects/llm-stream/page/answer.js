/** Runs in the page. Its address names the chat, so each page with that address shows the same answer. */
const form = document.querySelector("form");
const output = document.querySelector("output");
const id = new URLSearchParams(location.search).get("chat");

form.addEventListener("submit", async (event) => {
  event.preventDefault();
  const chat = crypto.randomUUID();
  const { ok } = await fetch(`chats/${chat}`, { method: "POST", body: form.question.value });
  if (ok) location.search = new URLSearchParams({ chat });
});

/** Shows the answer from its beginning. After a lost connection, the browser goes on with the next piece. */
function show() {
  const events = new EventSource(`chats/${id}?answer=newest`);
  const end = () => {
    events.close();
    form.stop.hidden = true;
  };
  form.stop.hidden = false;
  form.stop.onclick = () => fetch(`chats/${id}`, { method: "DELETE" });
  events.onerror = () => events.readyState === EventSource.CLOSED && end();
  events.onmessage = ({ data }) => {
    if (data === "[DONE]") return end();
    // A piece is a text. An answer that was stopped or has failed ends with an object.
    const piece = JSON.parse(data);
    output.append(typeof piece === "string" ? piece : (piece.errorText ?? ""));
  };
}
if (id !== null) show();

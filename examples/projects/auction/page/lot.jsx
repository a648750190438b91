import { useActionState } from "react";
import { createRoot } from "react-dom/client";
import { encodeId, Timberline } from "timberline/client";
import { useHandler } from "timberline/react";

const lots = new Timberline({ url: "/lots" });
const account = new Timberline({ url: "/account" });
const me = await (await fetch("/me")).json();

function Lot() {
  const { state, status, error, call } = useHandler(lots, "auction", "lots/vase");
  const wallet = useHandler(account, "wallet", `users/${encodeId(me)}/wallet`);
  const [refusal, bid, isBidding] = useActionState((_, form) => {
    const json = { type: "bid", amount: Number(form.get("amount")) };
    return call({ json }).then((isAccepted) => !isAccepted && "Your bid was too low or too late.", String);
  });
  if (!state) return <p>{error?.message ?? "Loading…"}</p>;
  return (
    <form action={bid}>
      <h1>The vase is {state.phase}</h1>
      <h2>{state.leader ? `Highest bid: $${state.high} by ${state.leader}` : "No bids yet"}</h2>
      <input name="amount" aria-label="Your bid" type="number" min="1" required />
      <input type="submit" value="Bid" disabled={isBidding || state.phase !== "open"} />
      <p role="alert">{refusal}</p>
      <footer>{`${me} has $${wallet.state?.balance ?? "…"} · ${status}`}</footer>
    </form>
  );
}

createRoot(document.querySelector("main")).render(<Lot />);

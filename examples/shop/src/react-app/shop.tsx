import { useState } from "react";
import { useLog } from "timberline/react";
import { invoices, Product, prices } from "../logs.ts";
import { api, client, type User, useSubmit } from "./api.ts";

const dollars = (cents: number) => (cents / 100).toLocaleString("en", { style: "currency", currency: "USD" });
const dates = new Intl.DateTimeFormat(undefined, { dateStyle: "medium", timeStyle: "short" });

export function Shop({ user }: { user: User }) {
  return (
    <main className="shop">
      <OrderForm />
      <Invoices user={user} />
      <Spending />
    </main>
  );
}

function Invoices({ user }: { user: User }) {
  const { records, status, error } = useLog(client, invoices.of({ id: user.id }), { limit: 20 });
  return (
    <section className="card invoices" aria-label="Invoices">
      <header>
        <h2>Invoices</h2>
        <output className={status}>{status}</output>
      </header>
      <p role="alert">{error?.message}</p>
      {status === "live" && records.length === 0 && <p>Place an order, and its invoice appears here.</p>}
      <ul>
        {records.toReversed().map(({ seq, timestamp, json }) => (
          <li key={seq}>
            <span>
              {json.quantity} × {json.product}
              <small>
                No. {seq + 1} · {dates.format(timestamp)}
              </small>
            </span>
            <b>{dollars(json.cents)}</b>
          </li>
        ))}
      </ul>
    </section>
  );
}

function OrderForm() {
  // The id stays after a failure, so a second attempt can't become a second order.
  const [id, setId] = useState(() => crypto.randomUUID());
  const beginOrder = () => setId(crypto.randomUUID());
  const { submit, error, isPending } = useSubmit(async (form) => {
    await api("POST", "orders", { id, product: form.get("product"), quantity: Number(form.get("quantity")) });
    beginOrder();
  });
  return (
    <form className="card" onSubmit={submit} onChange={beginOrder}>
      <h2>New order</h2>
      {Product.options.map((product, i) => (
        <label key={product} className="row product">
          <input type="radio" name="product" value={product} defaultChecked={i === 0} />
          {product} <b>{dollars(prices[product])}</b>
        </label>
      ))}
      <label>
        Quantity <input name="quantity" type="number" min={1} max={99} defaultValue={1} required />
      </label>
      <p role="alert">{error}</p>
      <button type="submit" className="primary" disabled={isPending}>
        Place order
      </button>
    </form>
  );
}

function Spending() {
  const [rows, setRows] = useState<{ product: Product; cents: number }[]>();
  const { submit, error } = useSubmit(async () => setRows(await api("GET", "spending")));
  return (
    <form className="card" aria-label="Spending" onSubmit={submit}>
      <header>
        <h2>Spending</h2>
        <button type="submit">{rows ? "Refresh" : "Show"}</button>
      </header>
      <p role="alert">{error}</p>
      {rows?.length === 0 && <p>Nothing yet.</p>}
      <ul>
        {rows?.map(({ product, cents }) => (
          <li key={product}>
            {product} <b>{dollars(cents)}</b>
          </li>
        ))}
      </ul>
    </form>
  );
}

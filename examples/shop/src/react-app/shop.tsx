import { useState } from "react";
import { useLog } from "timberline/react";
import { type Invoice, invoices, Product, prices } from "../logs.ts";
import { api, callStock, client, type User, useSubmit } from "./api.ts";

const dollars = (cents: number) => (cents / 100).toLocaleString("en", { style: "currency", currency: "USD" });
const dates = new Intl.DateTimeFormat(undefined, { dateStyle: "medium", timeStyle: "short" });
const labels = { unpaid: "Reserved for 15 minutes", paying: "Paying", paid: "Paid", cancelled: "Cancelled" };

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
  const { records, status, error } = useLog(client, invoices.of({ id: user.id }), { limit: 40 });
  // A later record of an invoice replaces the earlier one, and keeps its place in the list.
  const latest = new Map(records.map((record) => [`${record.json.product} ${record.json.number}`, record]));
  return (
    <section className="card invoices" aria-label="Invoices">
      <header>
        <h2>Invoices</h2>
        <output className={status}>{status}</output>
      </header>
      <p role="alert">{error?.message}</p>
      {status === "live" && records.length === 0 && <p>Place an order, and its invoice appears here.</p>}
      <ul>
        {[...latest].toReversed().map(([key, { json, timestamp }]) => (
          <InvoiceRow key={key} invoice={json} changedAt={timestamp} />
        ))}
      </ul>
    </section>
  );
}

function InvoiceRow({ invoice, changedAt }: { invoice: Invoice; changedAt: number }) {
  const { product, number, quantity, cents, status } = invoice;
  const { submit, error, isPending } = useSubmit(async () => {
    // This only starts the payment. Its outcome arrives in the user's invoices.
    const { refusal } = await callStock(product, { type: "pay", number });
    if (refusal) throw new Error(refusal);
  });
  return (
    <li className={status}>
      <div>
        {quantity} × {product}
        <small>
          {labels[status]} · {dates.format(changedAt)}
        </small>
        <p role="alert">{error}</p>
      </div>
      <b>{dollars(cents)}</b>
      {status === "unpaid" && (
        <form onSubmit={submit}>
          <button type="submit" disabled={isPending}>
            Pay
          </button>
        </form>
      )}
    </li>
  );
}

function OrderForm() {
  // The id stays after a failure, so a second attempt can't become a second order.
  const [id, setId] = useState(() => crypto.randomUUID());
  const beginOrder = () => setId(crypto.randomUUID());
  const { submit, error, isPending } = useSubmit(async (form) => {
    const quantity = Number(form.get("quantity"));
    const { refusal } = await callStock(String(form.get("product")), { type: "order", quantity }, id);
    // "Sold out" is a result too. The same id would get it again, even once the product is back.
    beginOrder();
    if (refusal) throw new Error(refusal);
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

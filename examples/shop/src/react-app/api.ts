import { type SubmitEvent, useState } from "react";
import { Timberline } from "timberline/client";
import { products, type UserCommand } from "../logs.ts";
import type { stock } from "../worker/stock.ts";

/** Reads the user's own logs. */
export const client = new Timberline({ url: "/api/log" });

/** Calls the products' logs, which all users share. */
export const productClient = new Timberline({ url: "/api/products" });

/** A command that is sent twice with one id counts once, and gets the same result. */
export function callStock(product: string, json: UserCommand, id?: string) {
  return productClient.handler<typeof stock>("stock").call(products.of({ product }).name, { json }, { id });
}

export interface User {
  readonly id: string;
  readonly name: string;
}

/** Calls a route of the Worker. If it refuses, throws with its message. */
export async function api<Result>(method: string, path: string, body?: object): Promise<Result> {
  const headers = { "Content-Type": "application/json" };
  const response = await fetch(`/api/${path}`, { method, headers, body: JSON.stringify(body) });
  if (!response.ok) throw new Error(await response.text());
  return response.json();
}

/** Runs `action` when a form is submitted. The form keeps its values, so that the user can try again. */
export function useSubmit(action: (form: FormData) => Promise<void>) {
  const [error, setError] = useState("");
  const [isPending, setPending] = useState(false);
  async function submit(event: SubmitEvent<HTMLFormElement>) {
    event.preventDefault();
    const form = new FormData(event.currentTarget, event.nativeEvent.submitter);
    setError("");
    setPending(true);
    await action(form).catch((cause: Error) => setError(cause.message));
    setPending(false);
  }
  return { submit, error, isPending };
}

import type { Limits, Tenant } from "../client/cluster.ts";
import { count, size, span } from "./numbers.ts";

const number = (value: number): string => value.toLocaleString("en");

export const tenantName = ({ prefix }: Tenant): string => (prefix === "" ? "(all logs)" : prefix);

/** The columns of a table of tenants: the title of each, and its text for a tenant. */
export const tenantColumns: readonly (readonly [title: string, text: (tenant: Tenant) => string])[] = [
  ["Logs", ({ logs, limits, complete }) => used(logs, limits.logs, number, complete)],
  ["Stored", ({ bytes, limits, complete }) => used(bytes, limits.bytes, size, complete)],
  ["Subscriptions", ({ subscriptions, limits }) => used(subscriptions, limits.subscriptions, number)],
  [
    "Appends a second",
    ({ limits: { appendsPerSecond: max } }) => (max === null ? "unlimited" : `at most ${number(max)}`),
  ],
  ["Work", ({ activity }) => (activity === null ? "" : span(activity.workMs))],
  ["Sockets", ({ activity }) => (activity === null ? "" : number(activity.sockets))],
  ["Held back", ({ activity }) => (activity === null ? "" : number(activity.waiting))],
];

function used(
  value: number | null,
  limit: number | null,
  text: (value: number) => string,
  isComplete = true,
): string {
  const own = value === null ? "unknown" : `${isComplete ? "" : "at least "}${text(value)}`;
  return limit === null ? own : `${own} of ${text(limit)}`;
}

/** Limits in words, such as "100 appends a second, 5 logs". Empty if there are none. */
export function limitsText({
  appendsPerSecond = null,
  bytes = null,
  logs = null,
  subscriptions = null,
}: Partial<Limits>): string {
  const texts = [
    appendsPerSecond !== null && `${count(appendsPerSecond, "append")} a second`,
    bytes !== null && size(bytes),
    logs !== null && count(logs, "log"),
    subscriptions !== null && count(subscriptions, "subscription"),
  ];
  return texts.filter(Boolean).join(", ");
}

/**
 * The code of a shop, in all its releases. Each version renames the fields of the state, counts in a smaller
 * unit, and marks refunds in a new way. So any code that meets data of another version gets a wrong balance.
 */
import * as z from "zod";
import { matchesGlob } from "../../../../src/handlers/rules/pattern.ts";
import {
  defineHandler,
  type HandlerContext,
  type HandlerDefinition,
  type HandlerRecord,
} from "../../../../src/handlers/runner/definition.ts";
import { range } from "../../../support/range.ts";

export const VERSION_MAX = 3;
export const STOCK = 2;

/** The patterns of the handlers that keep balances, by their names. */
export const layouts = {
  whole: { booking: "shop/*/*" },
  widened: { booking: "shop/**" },
  narrowed: { booking: "shop/rooms/*" },
  divided: { booking: "shop/rooms/*", seats: "shop/seats/*" },
  mistyped: { booking: "shpo/*/*" },
  renamed: { sales: "shop/*/*" },
  removed: {},
} as const;

export interface Release {
  readonly uploadedAt: number;
  readonly layout: keyof typeof layouts;
  readonly version: number;
  /** Whether its author has deleted all steps of the migration but the last. */
  readonly lacksSteps: boolean;
  /** Whether it has a handler without state beside the others. */
  readonly hasMailer: boolean;
  /** Whether its schema has the field `tip`, which came without a new version. */
  readonly hasTips: boolean;
  readonly from: "earliest" | null;
}

export interface Order {
  readonly id: number;
  readonly amount: number;
  readonly tip?: number;
  /** The handler emits a refund to this log, at once or by a timer. */
  readonly refundTo?: string;
  readonly [refund: `refund${number}`]: true;
}

export interface Account {
  readonly balance: number;
  readonly sold: number;
}

/** Called at the start of each run. It may throw, as the function would. */
export type OnRun = (handler: string, log: string, record: HandlerRecord<Order>, release: Release) => void;

type State = Record<string, number | undefined>;

export const refundIn = (version: number) => ({ [`refund${version}`]: true }) as const;

/** An order that is handled again, as after `handlers rm`, may emit its refund under another release. */
export const refundIdOf = ({ id }: Order, { uploadedAt }: Release): number => -(1_000 * id + uploadedAt);

export function worthOf(order: Order): number {
  const isRefund = range(0, VERSION_MAX + 1).some((version) => order[`refund${version}`]);
  return (isRefund ? -order.amount : order.amount) + (order.tip ?? 0);
}

export function accountIn(state: State, version: number): Account {
  return { balance: Number(state[`balance${version}`]) / 10 ** version, sold: Number(state.sold) };
}

/** The handler that keeps a log's balance in this release, if any. */
export function keeperOf({ layout }: Release, log: string): string | undefined {
  return Object.entries(layouts[layout]).find(([, pattern]) => matchesGlob(pattern, log))?.[0];
}

const schemas = range(0, VERSION_MAX + 1).map((version) => {
  const refunds = range(0, version + 1).map((known) => [`refund${known}`, z.literal(true).optional()]);
  const fields = { id: z.int(), amount: z.int(), refundTo: z.string().optional() };
  const plain = z.object({ ...fields, ...Object.fromEntries(refunds) });
  return { plain, withTips: plain.extend({ tip: z.int().optional() }) };
});

const stepTo = (version: number) => (old: State) => ({
  [`balance${version}`]: 10 * (old[`balance${version - 1}`] ?? 0),
  [`stock${version}`]: old[`stock${version - 1}`],
  sold: old.sold,
});

export function codeOf(release: Release, onRun: OnRun): readonly HandlerDefinition[] {
  const { layout, version, lacksSteps, hasMailer, hasTips, from } = release;
  const schema = schemas[version]?.[hasTips ? "withTips" : "plain"] ?? z.never();
  const steps = range(1, version + 1).filter((step) => step === version || !lacksSteps);
  const options = {
    schema,
    version,
    state: { [`balance${version}`]: 0, [`stock${version}`]: STOCK, sold: 0 },
    migrations: Object.fromEntries(steps.map((step) => [step, stepTo(step)])),
    allowLoops: true,
    ...(from && { from }),
  };
  const keepers = Object.entries(layouts[layout]).map(([name, logs]) => {
    const run = (record: HandlerRecord<Order>, context: HandlerContext): void => {
      onRun(name, context.log, record, release);
      applyOrder(record.json, context, release);
    };
    return defineHandler(name, { ...options, logs }, { form: "record", run });
  });
  if (!hasMailer) return keepers;

  const run = (records: readonly HandlerRecord<Order>[], { log }: HandlerContext): void => {
    for (const record of records) onRun("mailer", log, record, release);
  };
  return [...keepers, defineHandler("mailer", { logs: "shop/*/*", schema, version }, { form: "batch", run })];
}

function applyOrder(order: Order, context: HandlerContext, release: Release): void {
  const { version } = release;
  const state = context.state as State;
  state[`balance${version}`] = Number(state[`balance${version}`]) + worthOf(order) * 10 ** version;

  const stock = state[`stock${version}`];
  if (stock !== undefined) {
    state.sold = Number(state.sold) + 1;
    state[`stock${version}`] = stock > 1 ? stock - 1 : undefined;
  }

  if (order.refundTo === undefined) return;
  const json = { id: refundIdOf(order, release), amount: order.amount, ...refundIn(version) };
  context.emit(order.refundTo, { json }, order.id % 2 === 0 ? { delay: "20s" } : undefined);
}

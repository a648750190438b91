/**
 * What a hostile user can send. Routes come from the OpenAPI document, so a new one is attacked by itself. A
 * new kind of socket message does not compile without an entry here.
 */
import type * as z from "zod";
import type { clientMessage } from "../../../../src/protocol/sessions/input.ts";
import { operations, type Probe, probesOf } from "../../../support/accounting/walk.ts";
import { range } from "../../../support/range.ts";
import { calling, followState, HANDLER, lots, type User } from "./site.ts";

export interface Attack {
  readonly name: string;
  /** Strikes for the nth time. It reads no response, and closes nothing. */
  strike(user: User, nth: number): Promise<unknown>;
}

/** Requests that need no token belong to no tenant, and only Cloudflare's rate limits can stop them. */
const withToken = operations.filter(({ security }) => security?.length !== 0);

const routeAttacks = withToken.map((operation): Attack => {
  const path = operation.path.replace("{handler}", HANDLER);
  const probes = Object.values(lots).flatMap((log) =>
    probesOf({ ...operation, path }, { log: encodeURIComponent(log), caller: {}, text: "x".repeat(1_000) }),
  );
  const strike: Attack["strike"] = (user, nth) => {
    const probe = probes[nth % probes.length] as Probe;
    // A name in the query has been encoded twice.
    return user.send({ ...probe, path: probe.path.replaceAll("%252F", "%2F") });
  };
  return { name: operation.operationId, strike };
});

const unknownKeys = (count: number): string =>
  range(0, count)
    .map((key) => `"k${key}":0`)
    .join();

/** The document's example is no bid. These all lose. */
const bids = {
  "small bids": '{"amount":0}',
  "large bids": `{"amount":0,"note":"${"x".repeat(16_000)}"}`,
  "padded bids": `{"amount":0${" ".repeat(100_000)}}`,
  "bids with a doubled key": `{"amount":"${"x".repeat(10_000)}","amount":0}`,
  "bids with unknown keys": `{${unknownKeys(500)},"amount":0}`,
  "nested bids": `{"amount":0,"note":${'{"a":'.repeat(100)}0${"}".repeat(100)}}`,
  "invalid bids": '{"amount":"none"}',
};

const callAttacks: readonly Attack[] = [
  ...Object.entries(bids).map(
    ([name, json], kind): Attack => ({
      name,
      strike: (user, nth) => user.send(calling(json, `${kind}-${nth}`)),
    }),
  ),
  { name: "repeats of one bid", strike: (user) => user.send(calling('{"amount":0}', "same")) },
];

type Message = z.input<typeof clientMessage>;

const messages: { readonly [Kind in Message["kind"]]: (id: number) => Message & { kind: Kind } } = {
  append: (id) => ({ kind: "append", id, log: lots.open, records: [{ data: "x".repeat(3_000) }] }),
  follow: (reader) => ({ kind: "follow", reader, log: lots.open, from: "earliest", credit: 8_000 }),
  "follow-state": (reader) => followState(reader, reader % 2 === 0 ? lots.open : lots.large, 60_000),
  credit: () => ({ kind: "credit", reader: 0, bytes: 50_000 }),
  unfollow: (reader) => ({ kind: "unfollow", reader: reader - 1 }),
  ping: () => ({ kind: "ping" }),
};

const socketAttacks = Object.entries(messages).map(
  ([kind, messageOf]): Attack => ({
    name: `the message ${kind}`,
    async strike(user) {
      const socket = await user.connect();
      socket?.accept();
      // The space keeps the runtime from answering a ping in place of the node.
      for (const message of [followState(0, lots.large), ...range(1, 30).map((id) => messageOf(id))])
        socket?.send(` ${JSON.stringify(message)}`);
    },
  }),
);

export const attacks: readonly Attack[] = [...routeAttacks, ...callAttacks, ...socketAttacks];

export const isCall = (attack: Attack): boolean =>
  callAttacks.includes(attack) || attack.name === "callHandler";

import { env } from "cloudflare:workers";
import { handle } from "../../../../src/index.ts";

export { default, TimberlineNode, TimberlineRunner, TimberlineService } from "../../../../src/index.ts";

/** These variables stand for later deployments. */
const {
  NAME = "ledger",
  VERSION = "2",
  LOGS = "accounts/*",
} = env as { LOGS?: string; NAME?: string; VERSION?: string };

function migrate(old: unknown) {
  const { balance } = old as { balance: number };
  if (balance < 0) throw new Error("The account is overdrawn");
  return { balance };
}

const version = Number(VERSION);
const migrations = Object.fromEntries(Array.from({ length: version }, (_, from) => [from + 1, migrate]));

// An amount of 0 keeps failing.
handle(
  NAME,
  { logs: LOGS, state: { balance: 0 }, version, migrations, retryDelay: "10m" },
  ({ json }, { state }) => {
    if (json === 0) throw new Error("The amount is missing");
    state.balance += Number(json);
  },
);

import type { Command } from "commander";
import type { Limits, Tenant } from "../../client/cluster.ts";
import { limitsText, tenantColumns, tenantName } from "../../wording/settings.ts";
import { connect } from "../connect.ts";
import { exitCodes } from "../exit-codes.ts";
import { Failure } from "../failure.ts";
import { answer, table } from "../output.ts";
import { name, whole } from "../values.ts";

/** `timberline tenants`: who uses what, and limits. */
export function tenantsCommand(program: Command): void {
  const tenants = program
    .command("tenants")
    .description("Show who uses what, and set limits. A tenant is all tokens with the same prefix.");
  tenants
    .command("ls")
    .description("List the tenants that have limits or subscriptions, and the busiest ones.")
    .action(async (_: object, command: Command) => {
      const all: Tenant[] = [];
      for await (const tenant of clusterOf(command).tenants()) all.push(tenant);
      await answer(command, all, tableOf);
    });
  tenants
    .command("get")
    .description("Show what the logs with a prefix hold, and their limits.")
    .argument("<prefix>", "the prefix of the tenant's tokens", name)
    .action(async (prefix: string, _: object, command: Command) =>
      answer(command, await clusterOf(command).tenant(prefix), (tenant) => tableOf([tenant])),
    );
  addLimits(tenants.command("limit"))
    .description(
      "Change limits of all tokens whose prefixes begin with this one. Limits that are not named stay.",
    )
    .argument("<prefix>", "the prefix of the tenant's tokens", name)
    .action(limit);
}

/** Adds the options that `limitsOf` reads. */
export function addLimits(command: Command): Command {
  const from = (min: number) => (text: string) => (text === "none" ? text : whole(min)(text));
  return command
    .option("--max-appends <N>", "appends a second, or `none` for no limit", from(1))
    .option("--max-bytes <N>", "bytes in all logs with the prefix, or `none`", from(0))
    .option("--max-logs <N>", "logs with the prefix, or `none`", from(0))
    .option("--max-subscriptions <N>", "subscriptions, or `none`", from(0));
}

/** The limits that the options of a command name; null if they name none. */
export function limitsOf(command: Command): Partial<Limits> | null {
  const { maxAppends, maxBytes, maxLogs, maxSubscriptions } = command.opts<Record<string, number | "none">>();
  const all = {
    appendsPerSecond: maxAppends,
    bytes: maxBytes,
    logs: maxLogs,
    subscriptions: maxSubscriptions,
  };
  const named = Object.entries(all).filter(([, value]) => value !== undefined);
  if (named.length === 0) return null;
  return Object.fromEntries(named.map(([resource, value]) => [resource, value === "none" ? null : value]));
}

async function limit(prefix: string, _: object, command: Command): Promise<void> {
  const changed = limitsOf(command);
  if (changed === null) throw new Failure("Name a limit, such as --max-logs 100.", exitCodes.wrongUsage);
  const cluster = clusterOf(command);
  const limits = await cluster.limit(prefix, { ...(await cluster.tenant(prefix)).limits, ...changed });
  await answer(command, limits, () => `The limits of ${prefix} are now: ${limitsText(limits) || "none"}.`);
}

const clusterOf = (command: Command) => connect(command).timberline.cluster();

const tableOf = (tenants: readonly Tenant[]): string =>
  table(
    ["tenant", ...tenantColumns.map(([title]) => title.toLowerCase())],
    tenants.map((tenant) => [tenantName(tenant), ...tenantColumns.map(([, text]) => text(tenant))]),
  );

import { Argument, type Command } from "commander";
import { SignJWT } from "jose/jwt/sign";
import { type Limits, limitsJson, type Tenant } from "../../client/cluster.ts";
import {
  limitsText,
  permissionsText,
  signedPermissions,
  tenantColumns,
  tenantName,
} from "../../wording/settings.ts";
import { connect, targetOf } from "../connect.ts";
import { exitCodes, Failure } from "../failure.ts";
import { duration, type GlobalOptions, name, secretFrom, whole } from "../options.ts";
import { answer, isJson, say, table } from "../output.ts";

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
function addLimits(command: Command): Command {
  const from = (min: number) => (text: string) => (text === "none" ? text : whole(min)(text));
  return command
    .option("--max-appends <N>", "appends a second, or `none` for no limit", from(1))
    .option("--max-bytes <N>", "bytes in all logs with the prefix, or `none`", from(0))
    .option("--max-logs <N>", "logs with the prefix, or `none`", from(0))
    .option("--max-subscriptions <N>", "subscriptions, or `none`", from(0));
}

/** The limits that the options of a command name; null if they name none. */
function limitsOf(command: Command): Partial<Limits> | null {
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

const dayMs = 86_400_000;
/** HS256 needs a key of this length (RFC 7518 §3.2), bytes. */
const secretBytesMin = 32;

interface CreateOptions {
  readonly prefix: string;
  readonly expires?: number;
  readonly issuer?: string;
  readonly audience?: string;
  readonly secretStdin?: true;
}

/** `timberline token`: signed tokens, which allow only some things. */
export function tokenCommand(program: Command): void {
  const token = program.command("token").description("Make signed tokens, and see what one allows.");
  const creation = token
    .command("create")
    .description("Make a token, signed with the secret of the deployment: its variable JWT_SECRET.")
    .addArgument(new Argument("<actions...>", "what it allows").choices(["read", "append", "admin"]))
    .option("--prefix <PREFIX>", "only for logs whose names begin like this", "")
    .option("--expires <TIME>", "after this time, for example 1h or 30d, or `never` (default: 1d)", expiry)
    .option("--issuer <NAME>", "if the deployment has a JWT_ISSUER")
    .option("--audience <NAME>", "if the deployment has a JWT_AUDIENCE")
    .option("--secret-stdin", "read the secret from the standard input; without this it is JWT_SECRET")
    .action(create);
  addLimits(creation);
  token
    .command("inspect")
    .description("Show what a token allows, and until when: TIMBERLINE_TOKEN, or the context's token.")
    .option("--token-stdin", "read it from the standard input")
    .action(inspect);
}

/** Makes a token. Standard output has only the token, so a shell can capture it. */
async function create(actions: readonly string[], options: CreateOptions, command: Command): Promise<void> {
  const { prefix, expires = dayMs, issuer, audience, secretStdin } = options;
  const secret = await secretFrom(process.env.JWT_SECRET, secretStdin);
  if (secret === undefined)
    throw new Failure(
      "The secret is missing: set JWT_SECRET to the same value as in the deployment, or use --secret-stdin.",
    );
  if (Buffer.byteLength(secret) < secretBytesMin)
    throw new Failure(
      `The secret can be guessed: it has less than ${secretBytesMin} characters. \`openssl rand -hex 32\` makes a good one.`,
    );
  const { cluster = "main" } = command.optsWithGlobals<GlobalOptions>();
  const expiresAt = Number.isFinite(expires) ? Date.now() + expires : null;
  const limits = limitsOf(command);
  const claims = { actions, prefix, cluster, ...(limits && { limits: limitsJson(limits) }) };
  const token = new SignJWT(claims).setProtectedHeader({ alg: "HS256" }).setIssuedAt();
  if (expiresAt !== null) token.setExpirationTime(new Date(expiresAt));
  if (issuer !== undefined) token.setIssuer(issuer);
  if (audience !== undefined) token.setAudience(audience);
  const signed = await token.sign(new TextEncoder().encode(secret));
  const permissions = { actions, prefix, cluster, expiresAt, ...(limits && { limits }) };
  if (!isJson(command)) say(permissionsText(permissions));
  await answer(command, { token: signed, ...permissions }, () => signed);
}

async function inspect({ tokenStdin }: { readonly tokenStdin?: true }, command: Command): Promise<void> {
  const token = await secretFrom(targetOf(command.optsWithGlobals<GlobalOptions>()).token, tokenStdin);
  if (token === undefined)
    throw new Failure("There is no token: set TIMBERLINE_TOKEN, or use --token-stdin.");
  const permissions = signedPermissions(token);
  if (permissions === null)
    throw new Failure(
      "This is not a signed token with permissions. The admin token may do everything, and never expires.",
    );
  await answer(command, permissions, permissionsText);
}

function expiry(text: string): number {
  return text === "never" ? Number.POSITIVE_INFINITY : duration(text);
}

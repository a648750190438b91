import { InvalidArgumentError } from "commander";
import { SignJWT } from "jose/jwt/sign";
import { type Limits, limitsJson, type Tenant } from "../../../client/cluster.ts";
import { snakeCased } from "../../../client/errors.ts";
import { CALLS_PER_SECOND_MIN, type CallRate, defaultCallRate } from "../../../log/call-rate.ts";
import { adminGrant } from "../../../protocol/auth/grant.ts";
import {
  limitsText,
  permissionsText,
  refusedUsersOf,
  signedPermissions,
  tenantColumns,
  tenantName,
} from "../../../wording/settings.ts";
import { formatTime } from "../../../wording/text.ts";
import { clusterAddressOf } from "../address.ts";
import {
  argument,
  command,
  commandSet,
  globalOptions,
  option,
  parseDurationArgument,
  parseNonEmpty,
  readSecret,
  wholeNumberParser,
} from "../command.ts";
import { connect } from "../connect.ts";
import { CliError, usageError } from "../failure.ts";
import { formatTable, printOutput, say } from "../output.ts";

const prefix = argument("<prefix>", "the prefix of the tenant's tokens", parseNonEmpty);

/** Parses a limit. Commander can't store null, so `none` stays a string until `limitsOf` converts it. */
const limitFrom = (min: number) => (text: string) => (text === "none" ? text : wholeNumberParser(min)(text));

const limitOptions = {
  appendsPerSecond: option(
    "--max-appends <N>",
    "the maximum number of appends per second, or `none`",
    limitFrom(1),
  ),
  bytes: option(
    "--max-bytes <N>",
    "the maximum total size of the logs with the prefix, or `none`",
    limitFrom(0),
  ),
  logs: option("--max-logs <N>", "the maximum number of logs with the prefix, or `none`", limitFrom(0)),
};

/** The limits that these options set, or null if they set none. */
function limitsOf(options: Readonly<Record<string, number | "none">>): Partial<Limits> | null {
  const named = Object.entries(options)
    .filter(([key]) => key in limitOptions)
    .map(([key, value]) => [key, value === "none" ? null : value]);
  return named.length === 0 ? null : Object.fromEntries(named);
}

export const tenants = commandSet(
  "Show usage and set limits per tenant. Tokens with the same prefix belong to one tenant.",
  {
    ls: command({
      about: "List the tenants that have limits or refused users, and the busiest ones.",
      async run() {
        const all: Tenant[] = [];
        for await (const tenant of connect().timberline.cluster().tenants()) all.push(tenant);
        await printOutput(all, tableOf);
      },
    }),

    get: command({
      about: "Show a tenant's usage, limits and refused users.",
      example: "acme/",
      takes: { prefix },
      run: async ({ prefix }) =>
        printOutput(await connect().timberline.cluster().tenant(prefix), (tenant) => tableOf([tenant])),
    }),

    limit: command({
      about:
        "Set limits for all tokens whose prefix starts with this one. Limits that you omit are unchanged.",
      example: "acme/ --max-logs 100 --max-appends none",
      takes: { prefix, ...limitOptions },
      async run({ prefix, ...options }) {
        const changed = limitsOf(options);
        if (changed === null) throw usageError("Name a limit, such as --max-logs 100.");
        const cluster = connect().timberline.cluster();
        const limits = await cluster.limit(prefix, { ...(await cluster.tenant(prefix)).limits, ...changed });
        await printOutput(limits, () => `The limits of ${prefix} are now: ${limitsText(limits) || "none"}.`);
      },
    }),
  },
);

function tableOf(tenants: readonly Tenant[]): string {
  const usage = formatTable(
    ["tenant", ...tenantColumns.map(([title]) => title.toLowerCase())],
    tenants.map((tenant) => [tenantName(tenant), ...tenantColumns.map(([, text]) => text(tenant))]),
  );
  const refused = refusedUsersOf(tenants).map((one) => [
    one.subject,
    one.tenant,
    one.refusals,
    formatTime(one.lastRefusedAt),
  ]);
  if (refused.length === 0) return usage;
  return `${usage}\n\n${formatTable(["refused user", "tenant", "refusals", "last refused"], refused)}`;
}

const rateOptions = {
  burstCalls: option(
    "--burst-calls <N>",
    `how many calls the subject may make at once, in place of ${defaultCallRate.burstCalls}`,
    wholeNumberParser(1),
  ),
  callsPerSecond: option(
    "--calls-per-second <N>",
    `how fast that burst refills, in place of ${defaultCallRate.callsPerSecond}`,
    callsPerSecond,
  ),
  burstBytes: option(
    "--burst-bytes <N>",
    `how many bytes the subject's calls may store at once, in place of ${defaultCallRate.burstBytes}`,
    wholeNumberParser(1),
  ),
  bytesPerSecond: option(
    "--bytes-per-second <N>",
    `how fast that burst refills, in place of ${defaultCallRate.bytesPerSecond}`,
    wholeNumberParser(1),
  ),
};

function callsPerSecond(text: string): number {
  const rate = Number(text);
  if (Number.isFinite(rate) && rate >= CALLS_PER_SECOND_MIN) return rate;
  throw new InvalidArgumentError(`Expected a number of at least ${CALLS_PER_SECOND_MIN}.`);
}

/** The rate that these options set, or null if they set none. */
function callRateOf(options: object): Partial<CallRate> | null {
  const named = Object.entries(options).filter(([key]) => key in rateOptions);
  return named.length === 0 ? null : Object.fromEntries(named);
}

/** The minimum key length for HS256 (RFC 7518 §3.2). */
const SECRET_BYTES_MIN = 32;

export const token = commandSet("Create and inspect signed tokens.", {
  create: command({
    about: "Create a token, signed with the deployment's TIMBERLINE_JWT_SECRET.",
    example: "read append --prefix orders/ --expires 30d",
    takes: {
      actions: argument("<actions...>", "the actions to allow", adminGrant.actions),
      prefix: option("--prefix <PREFIX>", "restrict the token to logs with this prefix"),
      subject: option("--subject <ID>", "the user's id, which handlers get as the `caller` of a call"),
      expires: option(
        "--expires <TIME>",
        "how long the token is valid, such as 1h or 30d, or `never`",
        expiry,
        "1d",
      ),
      issuer: option("--issuer <NAME>", "the deployment's TIMBERLINE_JWT_ISSUER, if it has one"),
      audience: option("--audience <NAME>", "the deployment's TIMBERLINE_JWT_AUDIENCE, if it has one"),
      stdin: option("--secret-stdin", "read the secret from standard input instead of TIMBERLINE_JWT_SECRET"),
      ...limitOptions,
      ...rateOptions,
    },
    async run({ actions, prefix = "", subject, expires, issuer, audience, stdin, ...options }) {
      const callRate = callRateOf(options);
      if (callRate && (subject === undefined || actions.includes("append")))
        throw usageError("A rate of calls only applies to a token with --subject, and without `append`.");
      const key = await keyFrom(stdin);
      const expiresAt = Number.isFinite(expires) ? Date.now() + expires : null;
      const limits = limitsOf(options);
      const claims = {
        actions,
        prefix,
        ...(limits && { limits: limitsJson(limits) }),
        ...(callRate && { call_rate: snakeCased(callRate) }),
      };
      const token = new SignJWT(claims).setProtectedHeader({ alg: "HS256" }).setIssuedAt();
      if (expiresAt !== null) token.setExpirationTime(new Date(expiresAt));
      if (subject !== undefined) token.setSubject(subject);
      if (issuer !== undefined) token.setIssuer(issuer);
      if (audience !== undefined) token.setAudience(audience);
      const signed = await token.sign(key);
      const permissions = {
        actions,
        prefix,
        subject,
        expiresAt,
        ...(limits && { limits }),
        ...(callRate && { callRate }),
      };
      // Standard output has only the token, so a shell can capture it.
      if (!globalOptions.json) say(permissionsText(permissions));
      await printOutput({ token: signed, ...permissions }, () => signed);
    },
  }),

  inspect: command({
    about: "Show the permissions and expiry of TIMBERLINE_TOKEN, or of the context's token.",
    example: "--token-stdin < token.txt",
    takes: { stdin: option("--token-stdin", "read the token from standard input") },
    async run({ stdin }) {
      const token = await readSecret(clusterAddressOf(globalOptions).token, stdin);
      if (token === undefined)
        throw new CliError("There is no token: set TIMBERLINE_TOKEN, or use --token-stdin.");
      const permissions = signedPermissions(token);
      if (permissions === null)
        throw new CliError(
          "This is not a signed token with permissions. The admin token has full access and never expires.",
        );
      await printOutput(permissions, permissionsText);
    },
  }),
});

async function keyFrom(secretStdin: true | undefined): Promise<Uint8Array> {
  const secret = await readSecret(process.env.TIMBERLINE_JWT_SECRET, secretStdin);
  if (secret === undefined)
    throw new CliError(
      "The secret is missing: set TIMBERLINE_JWT_SECRET to the same value as in the deployment, " +
        "or use --secret-stdin.",
    );
  if (Buffer.byteLength(secret) < SECRET_BYTES_MIN)
    throw new CliError(
      `The secret can be guessed: it has fewer than ${SECRET_BYTES_MIN} characters. ` +
        "`openssl rand -hex 32` generates a good one.",
    );
  return new TextEncoder().encode(secret);
}

function expiry(text: string): number {
  return text === "never" ? Number.POSITIVE_INFINITY : parseDurationArgument(text);
}

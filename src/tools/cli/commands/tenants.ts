import { SignJWT } from "jose/jwt/sign";
import { type Limits, limitsJson, type Tenant } from "../../../client/cluster.ts";
import {
  limitsText,
  permissionsText,
  signedPermissions,
  tenantColumns,
  tenantName,
} from "../../../client/wording/settings.ts";
import {
  argument,
  command,
  commandSet,
  duration,
  globalOptions,
  name,
  option,
  secretFrom,
  whole,
} from "../command.ts";
import { clusterAddressOf, connect } from "../connect.ts";
import { CliError, misuse } from "../failure.ts";
import { printOutput, say, table } from "../output.ts";

const prefix = argument("<prefix>", "the prefix of the tenant's tokens", name);

/** Reads a limit. Commander can't keep null as a value, so `none` stays a text until `limitsOf`. */
const limitFrom = (min: number) => (text: string) => (text === "none" ? text : whole(min)(text));

const limitOptions = {
  appendsPerSecond: option("--max-appends <N>", "appends a second, or `none` for no limit", limitFrom(1)),
  bytes: option("--max-bytes <N>", "bytes in all logs with the prefix, or `none`", limitFrom(0)),
  logs: option("--max-logs <N>", "logs with the prefix, or `none`", limitFrom(0)),
};

/** The limits that these options name; null if they name none. */
function limitsOf(options: Readonly<Record<string, number | "none">>): Partial<Limits> | null {
  const named = Object.entries(options).map(([key, value]) => [key, value === "none" ? null : value]);
  return named.length === 0 ? null : Object.fromEntries(named);
}

export const tenants = commandSet(
  "Show who uses what, and set limits. A tenant is all tokens with one prefix.",
  {
    ls: command({
      about: "List the tenants that have limits, and the busiest ones.",
      async run() {
        const all: Tenant[] = [];
        for await (const tenant of connect().timberline.cluster().tenants()) all.push(tenant);
        await printOutput(all, tableOf);
      },
    }),

    get: command({
      about: "Show what the logs with a prefix hold, and their limits.",
      example: "acme/",
      takes: { prefix },
      run: async ({ prefix }) =>
        printOutput(await connect().timberline.cluster().tenant(prefix), (tenant) => tableOf([tenant])),
    }),

    limit: command({
      about:
        "Change limits of all tokens whose prefixes begin with this one. Limits that are not named stay.",
      example: "acme/ --max-logs 100 --max-appends none",
      takes: { prefix, ...limitOptions },
      async run({ prefix, ...options }) {
        const changed = limitsOf(options);
        if (changed === null) throw misuse("Name a limit, such as --max-logs 100.");
        const cluster = connect().timberline.cluster();
        const limits = await cluster.limit(prefix, { ...(await cluster.tenant(prefix)).limits, ...changed });
        await printOutput(limits, () => `The limits of ${prefix} are now: ${limitsText(limits) || "none"}.`);
      },
    }),
  },
);

const tableOf = (tenants: readonly Tenant[]): string =>
  table(
    ["tenant", ...tenantColumns.map(([title]) => title.toLowerCase())],
    tenants.map((tenant) => [tenantName(tenant), ...tenantColumns.map(([, text]) => text(tenant))]),
  );

/** HS256 needs a key of this length (RFC 7518 §3.2), bytes. */
const SECRET_BYTES_MIN = 32;

export const token = commandSet("Make signed tokens, and see what one allows.", {
  create: command({
    about: "Make a token, signed with the secret of the deployment: its variable TIMBERLINE_JWT_SECRET.",
    example: "read append --prefix orders/ --expires 30d",
    takes: {
      actions: argument("<actions...>", "what it allows", ["read", "append", "admin"]),
      prefix: option("--prefix <PREFIX>", "only for logs whose names begin like this"),
      expires: option("--expires <TIME>", "after this time, for example 1h or 30d, or `never`", expiry, "1d"),
      issuer: option("--issuer <NAME>", "if the deployment has a TIMBERLINE_JWT_ISSUER"),
      audience: option("--audience <NAME>", "if the deployment has a TIMBERLINE_JWT_AUDIENCE"),
      stdin: option(
        "--secret-stdin",
        "read the secret from the standard input, not from TIMBERLINE_JWT_SECRET",
      ),
      ...limitOptions,
    },
    async run({ actions, prefix = "", expires, issuer, audience, stdin, ...options }) {
      const key = await keyFrom(stdin);
      const expiresAt = Number.isFinite(expires) ? Date.now() + expires : null;
      const limits = limitsOf(options);
      const claims = { actions, prefix, ...(limits && { limits: limitsJson(limits) }) };
      const token = new SignJWT(claims).setProtectedHeader({ alg: "HS256" }).setIssuedAt();
      if (expiresAt !== null) token.setExpirationTime(new Date(expiresAt));
      if (issuer !== undefined) token.setIssuer(issuer);
      if (audience !== undefined) token.setAudience(audience);
      const signed = await token.sign(key);
      const permissions = { actions, prefix, expiresAt, ...(limits && { limits }) };
      // Standard output has only the token, so a shell can capture it.
      if (!globalOptions.json) say(permissionsText(permissions));
      await printOutput({ token: signed, ...permissions }, () => signed);
    },
  }),

  inspect: command({
    about: "Show what a token allows, and until when: TIMBERLINE_TOKEN, or the context's token.",
    example: "--token-stdin < token.txt",
    takes: { stdin: option("--token-stdin", "read it from the standard input") },
    async run({ stdin }) {
      const token = await secretFrom(clusterAddressOf(globalOptions).token, stdin);
      if (token === undefined)
        throw new CliError("There is no token: set TIMBERLINE_TOKEN, or use --token-stdin.");
      const permissions = signedPermissions(token);
      if (permissions === null)
        throw new CliError(
          "This is not a signed token with permissions. The admin token may do everything, and never expires.",
        );
      await printOutput(permissions, permissionsText);
    },
  }),
});

async function keyFrom(secretStdin: true | undefined): Promise<Uint8Array> {
  const secret = await secretFrom(process.env.TIMBERLINE_JWT_SECRET, secretStdin);
  if (secret === undefined)
    throw new CliError(
      "The secret is missing: set TIMBERLINE_JWT_SECRET to the same value as in the deployment, or use --secret-stdin.",
    );
  if (Buffer.byteLength(secret) < SECRET_BYTES_MIN)
    throw new CliError(
      `The secret can be guessed: it has less than ${SECRET_BYTES_MIN} characters. \`openssl rand -hex 32\` makes a good one.`,
    );
  return new TextEncoder().encode(secret);
}

function expiry(text: string): number {
  return text === "never" ? Number.POSITIVE_INFINITY : duration(text);
}

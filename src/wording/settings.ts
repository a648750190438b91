/** Descriptions of log settings, tokens, tenants and regions, shared by the CLI and the dashboard. */
import type { JWTPayload } from "jose";
import { decodeJwt } from "jose/jwt/decode";
import type { Limits, Tenant } from "../client/cluster.ts";
import type { Region } from "../client/cluster-status.ts";
import type { ConsumerState } from "../client/consumer.ts";
import { camelCased } from "../client/errors.ts";
import { type CallRate, defaultCallRate } from "../log/call-rate.ts";
import type { ArchiveRule, Retention } from "../log/settings.ts";
import { type Setting, type Settings, settingKeys, settingsTable } from "../log/settings.ts";
import { formatBytes, formatCount, formatDuration, formatExactDuration, formatTime } from "./text.ts";

/** Which records a log keeps: `36 hours, 1,000 records`. */
export function retentionText({ ageMs, bytes, records }: Retention): string {
  const bounds = [
    ageMs !== null && formatExactDuration(ageMs),
    bytes !== null && formatBytes(bytes),
    records !== null && formatCount(records, "record"),
  ];
  return bounds.filter(Boolean).join(", ") || "all records";
}

/** Describes which records move to the archive. Returns null if the cluster's default applies. */
function archiveText({ afterAgeMs, afterBytes }: ArchiveRule): string | null {
  const bounds = [
    afterAgeMs !== null && `older than ${formatExactDuration(afterAgeMs)}`,
    afterBytes !== null && `beyond the newest ${formatBytes(afterBytes)}`,
  ];
  return bounds.filter(Boolean).join(", or ") || null;
}

const texts: Record<Setting["type"], (value: never) => string | null> = {
  boolean: (isOn: boolean) => (isOn ? "yes" : null),
  count: String,
  seconds: (seconds: number) => formatExactDuration(seconds * 1_000),
  time: formatTime,
  mediaType: String,
  retention: retentionText,
  archive: archiveText,
};

/** A label and a display value for each setting that the log has set. */
export const settingRows = (log: Settings): (readonly [label: string, text: string])[] =>
  settingKeys.flatMap((key) => {
    const { type, row } = settingsTable[key];
    const text = log[key] === null ? null : texts[type](log[key] as never);
    return text === null ? [] : [[row[0], text + (row[1] ?? "")] as const];
  });

/** A warning for consumers whose next record is trimmed; null if there are none. */
export function trimmedConsumersWarning(
  consumers: readonly ConsumerState[],
  earliest: number,
): string | null {
  const names = consumers
    .filter(({ position, floating }) => !floating && position < earliest)
    .map(({ name }) => name);
  if (names.length === 0) return null;
  return (
    `Records before ${earliest} are trimmed. These consumers can't continue until you move them to ` +
    `"earliest": ${names.join(", ")}.`
  );
}

/** The claims of a signed token (docs/guides/tokens.md). */
export interface TokenClaims {
  readonly actions: readonly string[];
  readonly prefix: string;
  readonly subject?: string | undefined;
  /** In milliseconds since the epoch, or null if the token never expires. */
  readonly expiresAt: number | null;
  readonly limits?: Partial<Limits>;
  readonly callRate?: Partial<CallRate>;
}

/**
 * Decodes a token's permissions without verifying its signature, which only the server can do. Returns null
 * if the token has no such claims, as with an admin token.
 */
export function signedPermissions(token: string): TokenClaims | null {
  const { exp, sub, actions, prefix, limits, call_rate: callRate } = claimsOf(token);
  if (!Array.isArray(actions) || typeof prefix !== "string") return null;
  return {
    actions,
    prefix,
    ...(typeof sub === "string" && { subject: sub }),
    expiresAt: exp === undefined ? null : exp * 1_000,
    ...(limits !== undefined && { limits: camelCased<object>(Object(limits)) }),
    ...(callRate !== undefined && { callRate: camelCased<object>(Object(callRate)) }),
  };
}

export function permissionsText(claims: TokenClaims): string {
  const { actions, prefix, subject, expiresAt, limits = {}, callRate } = claims;
  const logs = prefix === "" ? "all logs" : `logs whose names begin with "${prefix}"`;
  const end = expiresAt === null ? "It never expires." : expiryText(expiresAt);
  const limited = limitsText(limits);
  const user = subject === undefined ? "" : `, as ${JSON.stringify(subject)}`;
  const allowed = actions.join(", ") || "nothing";
  const rate = callRate === undefined ? "" : `Rate: ${callRateText({ ...defaultCallRate, ...callRate })}. `;
  return `Allows ${allowed}, on ${logs}${user}. ${limited && `Limits: ${limited}. `}${rate}${end}`;
}

const callRateText = ({ burstCalls, callsPerSecond, burstBytes, bytesPerSecond }: CallRate): string =>
  `${formatCount(callsPerSecond, "call")} and ${formatBytes(bytesPerSecond)} per second, ` +
  `in bursts of ${formatCount(burstCalls, "call")} and ${formatBytes(burstBytes)}`;

function expiryText(at: number): string {
  return `It ${at > Date.now() ? "expires" : "expired"} ${formatTime(at)}.`;
}

function claimsOf(token: string): JWTPayload {
  try {
    return decodeJwt(token);
  } catch {
    return {};
  }
}

const number = (value: number): string => value.toLocaleString("en");

export const tenantName = ({ prefix }: Tenant): string => (prefix === "" ? "(all logs)" : prefix);

/** The columns of a table of tenants: the title of each, and its text for a tenant. */
export const tenantColumns: readonly (readonly [title: string, text: (tenant: Tenant) => string])[] = [
  ["Logs", ({ logs, limits, complete }) => used(logs, limits.logs, number, complete)],
  ["Stored", ({ bytes, limits, complete }) => used(bytes, limits.bytes, formatBytes, complete)],
  [
    "Appends per second",
    ({ limits: { appendsPerSecond: max } }) => (max === null ? "unlimited" : `at most ${number(max)}`),
  ],
  ["Work", ({ activity }) => (activity === null ? "" : formatDuration(activity.workMs))],
  ["Sockets", ({ activity }) => (activity === null ? "" : number(activity.sockets))],
  ["Throttled", ({ activity }) => (activity === null ? "" : number(activity.waiting))],
];

/**
 * The users of these tenants who were refused lately. A user may have chosen their subject. It is quoted, so
 * that it can't pass for another row or name.
 */
export const refusedUsersOf = (tenants: readonly Tenant[]) =>
  tenants.flatMap((tenant) =>
    tenant.refusedSubjects.map(({ subject, refusals, lastRefusedAt }) => ({
      subject: JSON.stringify(subject),
      tenant: tenantName(tenant),
      refusals: number(refusals),
      lastRefusedAt,
    })),
  );

function used(
  value: number | null,
  limit: number | null,
  text: (value: number) => string,
  isComplete = true,
): string {
  const own = value === null ? "unknown" : `${isComplete ? "" : "at least "}${text(value)}`;
  return limit === null ? own : `${own} of ${text(limit)}`;
}

/** Limits in words, such as "100 appends per second, 5 logs". Empty if there are none. */
export function limitsText(limits: Partial<Limits>): string {
  const { appendsPerSecond = null, bytes = null, logs = null } = limits;
  const texts = [
    appendsPerSecond !== null && `${formatCount(appendsPerSecond, "append")} per second`,
    bytes !== null && formatBytes(bytes),
    logs !== null && formatCount(logs, "log"),
  ];
  return texts.filter(Boolean).join(", ");
}

/** The display name of each region, with the best connected regions first. */
export const regionNames: Readonly<Record<Region, string>> = {
  wnam: "western North America",
  enam: "eastern North America",
  weur: "western Europe",
  eeur: "eastern Europe",
  apac: "Asia and the Pacific",
  "apac-ne": "north-eastern Asia",
  "apac-se": "south-eastern Asia",
  sam: "South America",
  oc: "Oceania",
  afr: "Africa",
  me: "the Middle East",
};

/**
 * Regions without Durable Objects, and where their nodes start instead.
 * Source: https://developers.cloudflare.com/durable-objects/reference/data-location/ (2026-12-25).
 */
export const fallbackRegions: Readonly<Partial<Record<string, string>>> = {
  sam: "enam",
  afr: "a nearby region",
  me: "a nearby region",
};

/** Warns if one of these regions has no Durable Objects, or is listed twice. Returns null otherwise. */
export function placementWarning(regions: readonly string[]): string | null {
  const sentences = [...new Set(regions)]
    .filter((region) => region in fallbackRegions)
    .map(
      (region) =>
        `Cloudflare has no objects in ${region}, ` +
        `so a node placed there starts in ${fallbackRegions[region]}.`,
    );
  const twice = regions.find((region, at) => regions.indexOf(region) !== at);
  if (twice !== undefined) sentences.push(`Several nodes are in ${twice}.`);
  return sentences.length === 0 ? null : `${sentences.join(" ")} Nodes in one region may fail together.`;
}

import { CALLS_PER_SECOND_MIN, type CallRate, defaultCallRate } from "../../log/call-rate.ts";
import type { TenantLimits } from "../../log/metadata.ts";
import { prepare } from "../http/prepare.ts";
import * as z from "../http/zod.ts";
import { adminGrant } from "./grant.ts";

const limit = (min: number, description: string) =>
  z.int().min(min).nullable().default(null).meta({ description });

/**
 * The limits of a tenant, in a token and in the API. Unknown fields are refused, because a typo would
 * otherwise leave the tenant without that limit.
 */
export const limitsSchema = z
  .strictObject({
    appends_per_second: limit(
      1,
      "The maximum number of appends per second. A whole second's appends may arrive in one burst.",
    ),
    bytes: limit(
      0,
      "The maximum storage. It counts readable records, snapshots and remembered producers, plus 1 " +
        "KiB for each log, consumer and snapshot.",
    ),
    logs: limit(0, "The maximum number of logs."),
  })
  .meta({
    ...z.openApiName("LimitsInput"),
    description: "A limit that is null or missing does not apply.",
    example: { appends_per_second: 100, bytes: 1_000_000_000, logs: null },
  });

/** The same in a response, to which a later version may add. */
export const limitsOutput = z
  .object(limitsSchema.shape)
  .meta({ ...limitsSchema.meta(), ...z.openApiName("Limits") });

export const toTenantLimits = ({
  appends_per_second: appendsPerSecond,
  ...rest
}: z.output<typeof limitsSchema>): TenantLimits => ({ appendsPerSecond, ...rest });

/** A `CallRate` with the names of a token. Unknown fields are refused here too. */
export const callRateSchema = z
  .strictObject({
    burst_calls: z.int().min(1).default(defaultCallRate.burstCalls),
    calls_per_second: z.number().min(CALLS_PER_SECOND_MIN).default(defaultCallRate.callsPerSecond),
    burst_bytes: z.int().min(1).default(defaultCallRate.burstBytes),
    bytes_per_second: z.int().min(1).default(defaultCallRate.bytesPerSecond),
  })
  .transform(
    (rate): CallRate => ({
      burstCalls: rate.burst_calls,
      callsPerSecond: rate.calls_per_second,
      burstBytes: rate.burst_bytes,
      bytesPerSecond: rate.bytes_per_second,
    }),
  );
prepare(callRateSchema);

/** The permissions in a signed token. */
export const claimsSchema = z.object({
  actions: z.array(z.enum(adminGrant.actions)),
  prefix: z.string(),
  limits: limitsSchema.transform(toTenantLimits).exactOptional(),
  call_rate: callRateSchema.exactOptional(),
});
prepare(claimsSchema);

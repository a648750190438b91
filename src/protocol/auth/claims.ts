import type { TenantLimits } from "../../core/log/metadata.ts";
import * as z from "../http/zod.ts";

const limit = (min: number, description: string) =>
  z.int().min(min).nullable().default(null).meta({ description });

/**
 * The limits of a tenant, in a token and in the API. An unknown member is refused, so that a typo is noticed.
 */
export const limitsSchema = z
  .strictObject({
    appends_per_second: limit(1, "Batches of records. The appends of one second may come at once."),
    bytes: limit(
      0,
      "Records that can still be read, snapshots, remembered producers, and 1 KiB for each log, consumer and snapshot.",
    ),
    logs: limit(0, "Logs that exist."),
  })
  .meta({
    ...z.named("Limits"),
    description: "A limit that is null or missing does not apply.",
    example: { appends_per_second: 100, bytes: 1_000_000_000, logs: null },
  });

export const limitsIn = ({
  appends_per_second: appendsPerSecond,
  ...rest
}: z.output<typeof limitsSchema>): TenantLimits => ({ appendsPerSecond, ...rest });

/** The permissions in a signed token. */
export const claims = z.object({
  actions: z.array(z.enum(["read", "append", "admin"])),
  prefix: z.string(),
  limits: limitsSchema.transform(limitsIn).exactOptional(),
});

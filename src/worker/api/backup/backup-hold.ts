// The routes with which a backup of several shards holds the outputs between them (decision 47).

import { HOLD_MS_MAX, holdCommand, releaseCommand } from "../../../backup/hold.ts";
import { BACKUPS_LOG } from "../../../log/limits.ts";
import { isRefused } from "../../../log/outcome.ts";
import { firstSlotOf, SHARDS_MAX, SLOTS } from "../../../log/slot.ts";
import { createCommand } from "../../../log/state.ts";
import * as z from "../../../protocol/http/zod.ts";
import { inEachShard } from "../../../routing/context.ts";
import { refusalProblem } from "../../../routing/refusal.ts";
import { jsonResponseDoc, route } from "../../http/api-route.ts";

const holdInput = z
  .strictObject({
    hold_ms: z.int().min(1).max(HOLD_MS_MAX).describe("When the hold expires, in ms from now."),
  })
  .meta({ ...z.openApiName("HoldInput"), example: { hold_ms: 15_000 } });

const heldShard = z.object({
  slot: z.int().min(0).lt(SLOTS).describe("The shard's first slot."),
  version: z.int().min(1).describe("The version of its hold."),
});

const hold = z
  .object({
    shards: z.array(heldShard).max(SHARDS_MAX).describe("The shards, in the order of their slots."),
  })
  .meta({ ...z.openApiName("Hold"), example: { shards: [{ slot: 0, version: 812 }] } });

const released = z
  .object({ intact: z.boolean().describe("Whether the hold lasted until now in every shard.") })
  .meta({ ...z.openApiName("Released"), example: { intact: true } });

/** `POST /v1/cluster/backup/hold`. */
export const holdOutputs = route({
  summary: "Hold the outputs between shards",
  description:
    "Delays the outputs and timers that handlers send to other shards, while a backup reads the end " +
    "of each shard. Appends go on. A new hold replaces an earlier one. `timberline backup` and " +
    "scheduled backups do this for you.",
  allows: "admin",
  problems: ["overtaken"],
  body: holdInput,
  responses: { 200: jsonResponseDoc("Every shard is held. Send this body to release the hold.", hold) },
  async handle({ c, body, context }) {
    const shards = await inEachShard(await context(), async ({ api, scope, shard }) => {
      await api.router.command(scope, shard, createCommand(BACKUPS_LOG));
      const outcome = await api.router.command(scope, shard, holdCommand(api.world.now(), body.hold_ms));
      if (isRefused(outcome)) throw refusalProblem(outcome.refusal, BACKUPS_LOG);
      return { slot: firstSlotOf(shard.name), version: outcome.version };
    });
    return c.json({ shards });
  },
});

/** `POST /v1/cluster/backup/release`. */
export const releaseOutputs = route({
  summary: "Release a hold",
  description:
    "Ends a hold. Unless it was `intact`, the shards that were read meanwhile may not fit together. " +
    "Take a new hold, and read their ends again.",
  allows: "admin",
  problems: [],
  body: hold,
  responses: { 200: jsonResponseDoc("The hold is over.", released) },
  async handle({ c, body, context }) {
    const lasted = await inEachShard(await context(), async ({ api, scope, shard }) => {
      // A shard that has split off since has a copy of the entry, with the same version.
      const held = body.shards.findLast(({ slot }) => slot <= firstSlotOf(shard.name));
      return (
        held !== undefined && !isRefused(await api.router.command(scope, shard, releaseCommand(held.version)))
      );
    });
    return c.json({ intact: lasted.every(Boolean) });
  },
});

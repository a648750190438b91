import type { Surroundings } from "./world.ts";

/** From time to time no client asks for anything for a while. */
export function startQuietPeriods(world: Surroundings): void {
  const { random, scheduler, plan } = world;
  const { quietEveryMs, quietMsMax } = plan.clients;
  if (quietEveryMs === 0) return;
  scheduler.after(quietEveryMs * 2 * random.float(), () => {
    if (world.healed) return;
    world.quietUntil = scheduler.now + quietMsMax * random.float();
    startQuietPeriods(world);
  });
}

import { isolateLocal } from "./isolate-local.ts";

const seen = isolateLocal(() => ({ outages: 0 }));

/** How often the Worker's own client has found the cluster unavailable or full, in this isolate. */
export const outageCount = (): number => seen().outages;

export function countOutage({ status }: { readonly status: number | null }): void {
  if (status === 503 || status === 507) seen().outages += 1;
}

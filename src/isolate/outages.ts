let count = 0;

/** How often the Worker's own client has found the cluster unavailable or full, in this isolate. */
export const outages = (): number => count;

export function countOutage({ status }: { readonly status: number | null }): void {
  if (status === 503 || status === 507) count += 1;
}

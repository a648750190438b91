let count = 0;

/**
 * How many attempts of the Worker's own client in this isolate have found the cluster unavailable or full.
 */
export const outages = (): number => count;

export function countOutage({ status }: { readonly status: number | null }): void {
  if (status === 503 || status === 507) count += 1;
}

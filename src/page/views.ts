import type { View } from "./view.ts";

/** In the order of the navigation. The first one is shown at first. */
export const views: readonly [View, ...View[]] = [
  {
    name: "cluster",
    title: "Cluster",
    load: async () => (await import("./cluster/cluster-view.tsx")).ClusterView,
  },
  { name: "logs", title: "Logs", load: async () => (await import("./logs/logs.tsx")).Logs },
  { name: "rates", title: "Rates", load: async () => (await import("./rates/rates.tsx")).Rates },
  { name: "tenants", title: "Tenants", load: async () => (await import("./tenants.tsx")).Tenants },
  {
    name: "incidents",
    title: "Incidents",
    isPublic: true,
    isAside: true,
    load: async () => (await import("./incidents/incidents.tsx")).Incidents,
  },
];

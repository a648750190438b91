import { readFileSync } from "node:fs";

interface Panel {
  readonly title: string;
  /** With what Grafana puts into them. */
  readonly queries: readonly string[];
}

interface DashboardFile {
  readonly panels: readonly {
    readonly title: string;
    readonly targets?: readonly { readonly expr: string }[];
  }[];
}

/** The panels of the Grafana dashboard that show something. `rateInterval`: the range of rates. */
export function dashboardPanels(rateInterval: string): readonly Panel[] {
  const { panels } = JSON.parse(readFileSync("monitoring/dashboard.json", "utf8")) as DashboardFile;
  const filled = (expr: string): string =>
    expr.replaceAll("$__rate_interval", rateInterval).replaceAll("$cluster", "main");
  return panels.flatMap(({ title, targets }) =>
    targets === undefined ? [] : { title, queries: targets.map(({ expr }) => filled(expr)) },
  );
}

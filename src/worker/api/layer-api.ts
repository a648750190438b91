// The seam between the Worker and the layer that is built on the log (decision 60). Each part is loaded with
// the first route that needs it.

import type * as z from "../../protocol/http/zod.ts";
import type { RouteModule } from "../http/lazy-app.ts";
import type { ShardReport } from "./cluster/cluster-status.ts";

export interface LayerApi {
  /** The layer's own routes. */
  readonly routes: readonly RouteModule[];
  readonly status: () => Promise<LayerStatus>;
}

/** Presents what the leaders have reported in `Status.layer`. */
export interface LayerStatus {
  /** The schemas of the fields that the layer adds to `GET /v1/cluster`. */
  readonly fields: z.ZodRawShape;
  /** The values of those fields. */
  factsOf(reports: readonly ShardReport[]): object;
  /** The layer's lines of `GET /metrics`. */
  metricsOf(reports: readonly ShardReport[], cluster: string): string;
}

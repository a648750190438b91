// The seam between the Worker and the layer that is built on the log (decision 60).

import type * as z from "../../protocol/http/zod.ts";
import type { RequestContext } from "../../routing/context.ts";
import type { RouteModule } from "../http/api-app.ts";
import type { ShardReport } from "./cluster/cluster-status.ts";

export interface LayerApi {
  /** The layer's own routes. */
  readonly routes: readonly RouteModule[];
  readonly status: LayerStatus;
  readonly restore: LayerRestore;
}

/** Takes the layer's values in the body of a restore. Both functions throw the problem `invalid-body`. */
export interface LayerRestore {
  /** Checks the value of a `LayerStep`, which a leader then trusts. */
  checkStep(value: Uint8Array): void;
  /** Restores keys that belong to no log. It also throws the problems of `Router.toLeader`. */
  restoreShared(ctx: RequestContext, value: Uint8Array): Promise<void>;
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

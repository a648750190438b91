import type { Contender } from "./contender.ts";
import { durableStreams } from "./contenders/durable-streams.ts";
import { etcd } from "./contenders/etcd.ts";
import { naive } from "./contenders/naive.ts";
import { nats } from "./contenders/nats.ts";
import { skeleton } from "./contenders/skeleton.ts";
import { timberline } from "./contenders/timberline.ts";

/** In the order of the tables. */
export const contenders = {
  naive,
  skeleton,
  timberline,
  "durable-streams": durableStreams,
  etcd,
  nats,
} as const satisfies Readonly<Record<string, Contender>>;

export type ContenderName = keyof typeof contenders;

import { shardNameAt } from "../../../src/core/log/slot.ts";
import type { NodeOptions } from "../../../src/protocol/platform/node-options.ts";
import { answerTo } from "../../../src/protocol/transport/answers.ts";
import type { Answer, Request } from "../../../src/protocol/transport/requests.ts";
import { options as plain } from "../../node/leader.ts";
import { MemoryBucket } from "../../node/memory-bucket.ts";
import { ScriptedCluster } from "../../simulation/scripted/cluster.ts";
import { Harness } from "../../worker/api/harness.ts";

const options: NodeOptions = { ...plain, sleepAfterMs: 200, requestsMax: 1_000, trailingEntries: 2 };

/** The API over whole nodes that can split, with one archive. A page of a backup has three rows. */
export class Splitting {
  readonly api = new Harness();
  readonly bucket = new MemoryBucket();
  readonly cluster = new ScriptedCluster({ options, archive: this.bucket });
  /** Runs before a request of the API gets to its node. */
  before: (request: Request) => void = () => {};
  /** The requests of the API. */
  readonly asked: Request[] = [];

  constructor() {
    this.api.nodes.ask = async ({ shard, id }, request, { knownIndex }) => {
      this.asked.push(request);
      this.before(request);
      const answer = this.ask(`${shard}/${id}`, shortened(request));
      const members = this.cluster.node(`${shard}/${id}`).membersAfter(knownIndex);
      return { answer: answerTo(request, answer), members };
    };
    this.until(() => this.cluster.node("main/1").status()?.role === "leader");
  }

  ask(node: string, request: Request): Answer {
    const answers = this.cluster.send(node, request);
    this.until(() => answers.length > 0);
    return answers[0] as Answer;
  }

  /** As `ScriptedCluster.until`, with an archive that answers at once. */
  until(isReached: () => boolean): void {
    this.cluster.until(() => {
      this.bucket.settle();
      return isReached();
    });
  }

  /** Splits a shard, until both halves have deleted the logs of the other. No isolate hears of it. */
  split(shard = "main"): void {
    const answer = this.ask(`${shard}/1`, { kind: "split" });
    if (answer.kind !== "split") throw new Error(`${shard} did not split: ${JSON.stringify(answer)}`);
    const added = shardNameAt("main", answer.at);
    this.until(() => this.cluster.node(`${shard}/1`).status()?.split === undefined);
    // The new shard is initialized asleep.
    this.ask(`${added}/1`, { kind: "read-index" });
    this.until(() => this.cluster.node(`${added}/1`).status()?.split === undefined);
  }
}

/** The request with small pages, and without the time of the API, whose clock stands still. */
function shortened(request: Request): Request {
  if (request.kind === "query" && request.query.kind === "rows")
    return { ...request, query: { ...request.query, countMax: 3 } };
  if (request.kind !== "command" && request.kind !== "commands") return request;
  const { beganAt: _, ...undated } = request;
  return undated;
}

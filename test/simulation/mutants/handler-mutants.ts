import type { ClusterPlan } from "../cluster/plan.ts";
import { drawHandlerPlan, type Feature, type HandlerPlan } from "../workloads/handlers/plan.ts";
import { all, type PlatformMutant } from "./needs.ts";

export const feature = (name: Feature) => (plan: ClusterPlan) =>
  drawHandlerPlan(plan).features.includes(name);
export const ending = (name: HandlerPlan["ending"]) => (plan: ClusterPlan) =>
  drawHandlerPlan(plan).ending === name;

export const twoShards = ({ shards }: ClusterPlan) => shards === 2;

const outputs = "src/handlers/rules/outputs.ts";
const results = "src/handlers/rules/results.ts";

export const handlerMutants: readonly PlatformMutant[] = [
  {
    name: "handlers: retention waits only for handlers with state",
    file: "src/handlers/leader/cursors/retention.ts",
    original: "const needs = this.#needsBefore(incarnation, before);",
    fault: "const needs = this.#needsBefore(incarnation, before).filter(({ hasState }) => hasState);",
    needs: feature("retention"),
  },
  {
    name: "handlers: outputs go to another shard before their cursor is committed",
    needs: all(twoShards, "amid its outputs, a leader is deposed"),
    file: "src/handlers/leader/turns/turn-context.ts",
    original: "while (this.deps.indexes.committed < index) yield;",
    fault: "",
  },
  {
    name: "handlers: an output without an answer counts as delivered",
    needs: all(twoShards, "shards cut apart", "region lost"),
    file: outputs,
    original: 'return { kind: "delayed", why: answer };',
    fault: 'return { kind: "stored" };',
  },
  {
    name: "handlers: outputs have no producer",
    needs: all(twoShards, "call doubled"),
    file: outputs,
    original: "producer: producer && { ...producer, seq: 0 },",
    fault: "producer: null,",
  },
  {
    name: "handlers: a retried letter stays open",
    needs: all(ending("abandon"), "a handler fails for good"),
    file: results,
    original: "letters: [[id, null]]",
    fault: "letters: []",
  },
  {
    name: "handlers: a new leader takes an outbox for delivered",
    needs: all(twoShards, "amid its outputs, a leader crashes"),
    file: "src/handlers/rules/position.ts",
    original: "{ ...stored, log, outbox, redrives }",
    fault: "{ ...stored, log, outbox: null, redrives }",
  },
  {
    name: "handlers: a replay emits again",
    file: "src/handlers/leader/turns/turn.ts",
    original: "emits: replay?.emits ?? true,",
    fault: "emits: true,",
    needs: ending("replay"),
  },
  {
    name: "handlers: each leader makes other ids",
    needs: all("amid its outputs, a leader is deposed"),
    file: "src/handlers/leader/turns/turn.ts",
    original: "secret: recordIdSecret(source.control, source.incarnation),",
    fault: "secret: recordIdSecret(source.control, source.incarnation) + turn.deps.indexes.termStart,",
  },
  {
    name: "handlers: records are handled before they are committed",
    needs: all("amid its outputs, a leader is deposed"),
    file: "src/handlers/leader/turns/turn.ts",
    original: "deps.replica.tail(incarnation.id)",
    fault: "deps.logs.tail(incarnation.id).seq",
    also: [
      {
        file: "src/handlers/leader/turns/turn.ts",
        original: 'readPage(turn, { at: "seq", seq }, count)',
        fault: `{ from: seq, next: seq + count, batches: turn.deps.logs.batches({
          log: turn.item.cursor.log, from: seq, until: seq + count, recordsMax: count, bytesMax: JOB_BYTES_MAX }) }`,
      },
    ],
  },
  {
    name: "handlers: a log that waits is not in the index by due time",
    file: "src/handlers/leader/cursors/cursors.ts",
    original: "put(key, pending, pending.due)",
    fault: "put(key, pending)",
  },
  {
    name: "handlers: a follower sleeps through work that is due",
    file: "src/node/layer/driver.ts",
    original: "if (this.#isOverdue) detector.ping();",
    fault: "",
    needs: ending("abandon"),
  },
  {
    name: "handlers: trimmed records get no letter",
    file: results,
    original: "letters: [openLetterChange(letter)]",
    fault: "letters: []",
    needs: feature("trims"),
  },
  {
    name: "handlers: an attempt that throws keeps its outputs",
    file: "src/handlers/runner/job.ts",
    original: "scope.isOver = true;",
    fault: "scope.isOver = true; if (thrown !== null) this.#outputs.addAll(scope.emitted);",
  },
  {
    name: "handlers: a trim moves a log that is behind",
    file: "src/handlers/rules/position.ts",
    original: "stored.log === id ? stored :",
    fault:
      "stored.log === id ? { ...stored, position: Math.max(stored.position, source.incarnation.state.earliest) } :",
    needs: feature("trims"),
  },
  {
    name: "handlers: records that expire get no letter",
    file: "src/handlers/leader/cursors/lifecycle.ts",
    original: "if (place.seq < source.tail)",
    fault: "if (false)",
    needs: feature("expiry"),
  },
  {
    name: "handlers: a refused output holds up its source",
    file: outputs,
    original: 'return { kind: "refused", why };',
    fault: 'return { kind: "delayed", why };',
    needs: feature("refusals"),
  },
  {
    name: "handlers: a refused output gets no letter",
    file: "src/handlers/leader/turns/commit.ts",
    original: "of.refused.push([output, verdict.why]);",
    fault: ";",
    needs: feature("refusals"),
  },
  {
    name: "handlers: an append does not list its log as unprocessed",
    file: "src/handlers/leader/cursors/unprocessed.ts",
    original: "return waits ? []",
    fault: "return true ? []",
  },
  {
    name: "handlers: a replay goes back further than its dry run",
    file: "src/handlers/rules/position.ts",
    original: "const start = startOf(from, source);",
    fault: "const start = startOf({ timestamp: 0 }, source);",
    needs: ending("replay"),
  },
  {
    name: "handlers: a handler that should stop goes on",
    needs: all("a handler fails for good"),
    file: results,
    original: 'context.handler.onFailure === "stop"',
    fault: "false",
  },
  {
    name: "handlers: the letters of a moved log still count",
    needs: all("split", "a handler fails for good"),
    file: "src/handlers/leader/metadata/cleanup.ts",
    original: "removeKey(cursors, parsed);",
    fault: "parsed.kind === 'letter' ? store.delete({ log: LAYER_LOG, key }) : removeKey(cursors, parsed);",
  },
  {
    name: "handlers: logs that hang fill the only runner",
    file: "src/handlers/leader/turns/pool.ts",
    original: "number < runnersMax ?",
    fault: "number < 1 ?",
    needs: feature("bad logs"),
  },
  {
    name: "handlers: a backup holds no outputs",
    needs: all(twoShards, ending("restore")),
    file: "src/handlers/leader/outputs/hold.ts",
    original: "return this.#known.delay;",
    fault: "return null;",
  },
  {
    name: "handlers: an erasure leaves the letters of refused outputs",
    needs: all(feature("erasures"), feature("refusals")),
    file: "src/handlers/leader/requests/erasure.ts",
    original: "outputs.length === 0 ? [log]",
    fault: "true ? [log]",
  },
  {
    name: "handlers: a forgotten name begins at 0 again",
    file: "src/log/forgotten.ts",
    original: "forgottenEnd(name, view) ?? toSeq(0)",
    fault: "toSeq(0)",
    needs: feature("forgetting"),
  },
  {
    name: "handlers: old code gets new records",
    file: "src/handlers/runner/rollout.ts",
    original: "this.#version < expected.version",
    fault: "false",
    needs: feature("deployments"),
  },
  {
    name: "handlers: a late timer is retried with a new producer",
    needs: all(twoShards, feature("clock leaps"), feature("timers")),
    file: "src/handlers/leader/turns/commit.ts",
    original: "oldId ?? ",
    fault: "",
  },
  {
    name: "handlers: the timeout of an output follows a clock that is set back",
    needs: all(twoShards, feature("clock leaps")),
    file: "src/routing/isolate.ts",
    original: "now: () => startedAt + clock.now()",
    fault: "now: () => Date.now()",
  },
  {
    name: "handlers: a pass does not wait for the entries before its pattern",
    needs: all(feature("early writers")),
    file: "src/handlers/leader/cursors/discovery.ts",
    original: "this.#deps.indexes.applied < this.#adoptedAt &&",
    fault: "false &&",
  },
];

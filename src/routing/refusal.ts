import { Problem } from "../http/problem.ts";
import type { Refusal } from "../log/outcome.ts";
import type { NodeId } from "../raft/types.ts";

/** The `detail` of a problem, and its JSON members in addition to the standard ones. */
type Explained = { readonly detail: string; readonly [member: string]: unknown };

type Explain<R> = (refusal: R, log: string) => Explained;

/** The problem for a refusal. It has the refusal's name, except for `batch-too-large`. */
export function refusalProblem(refusal: Refusal, log: string): Problem {
  const { reason } = refusal;
  const { detail, ...members } = (explanations[reason] as Explain<Refusal>)(refusal, log);
  return new Problem(reason === "batch-too-large" ? "too-large" : reason, detail, { members });
}

const explanations: { readonly [R in Refusal as R["reason"]]: Explain<R> } = {
  "log-not-found": ({ deleted }, log) =>
    deleted
      ? { detail: `There is no log ${log}: it was deleted, or its time is over.`, deleted }
      : { detail: `There is no log ${log}.` },
  "log-gone": (_, log) => ({ detail: `The log ${log} is deleted, but has forks.` }),
  "log-exists": (_, log) => ({ detail: `The log ${log} exists with other settings.` }),
  "log-incomplete": (_, log) => ({ detail: `The log ${log} is being restored.` }),
  overtaken: (_, log) => ({
    detail: `Something newer happened to the log ${log} while this was on its way.`,
  }),
  "log-closed": ({ tail }, log) => ({ detail: `The log ${log} is closed.`, tail }),
  "source-not-found": (_, log) => ({ detail: `The log that ${log} would be a fork of does not exist.` }),
  "source-gone": (_, log) => ({ detail: `The log that ${log} would be a fork of is deleted.` }),
  "fork-too-deep": ({ depthMax }) => ({
    detail: `A fork is at most ${depthMax} logs from the first.`,
    depth_max: depthMax,
  }),
  "batch-too-large": ({ bytes, bytesMax }) => ({
    detail: `The batch has ${bytes} bytes; it may have ${bytesMax}.`,
    bytes,
    bytes_max: bytesMax,
  }),
  "beyond-tail": ({ tail }) => ({
    detail: `The log ends before that: its next sequence number is ${tail}.`,
    tail,
  }),
  trimmed: ({ earliest, tail }) => ({
    detail: `Records before ${earliest} are trimmed: the log begins there now.`,
    earliest,
    tail,
  }),
  "stale-producer-epoch": ({ epoch }) => ({ detail: `The producer has appended in epoch ${epoch}.`, epoch }),
  "producer-sequence-gap": ({ expectedSeq, receivedSeq }) => ({
    detail: `The producer's next batch is ${expectedSeq}, not ${receivedSeq}.`,
    expected_producer_seq: expectedSeq,
    received_producer_seq: receivedSeq,
  }),
  "batch-trimmed": ({ earliest, tail, closed, producerSeq }) => ({
    detail:
      "The batch was stored when it was first sent, and its records have been trimmed or archived since.",
    earliest,
    tail,
    closed,
    producer_seq: producerSeq,
  }),
  "content-type-mismatch": ({ contentType: type }) => ({
    detail: `The log, or the source of the fork, has ${type === null ? "no media type" : `the media type ${type}`}.`,
    content_type: type,
  }),
  "writer-sequence-regression": ({ writerSeq }) => ({
    detail: `The last writer's sequence is ${writerSeq}.`,
    writer_seq: writerSeq,
  }),
  "sequence-mismatch": ({ expectedSeq, tail, fencingToken }) => ({
    detail: `The log's next sequence number is ${tail}, not ${expectedSeq}.`,
    tail,
    expected_seq: expectedSeq,
    fencing_token: fencingToken,
  }),
  fenced: ({ tail, fencingToken }) => ({
    detail:
      fencingToken === null
        ? "The log has no fencing token."
        : "The log has another fencing token: another writer has taken over.",
    tail,
    fencing_token: fencingToken,
  }),
  "version-mismatch": ({ version }) => ({
    detail: `The consumer's version is ${version}, not the expected one.`,
    version,
  }),
  "lease-held": ({ lease }) =>
    lease === null
      ? { detail: "The lease is over: take it again.", holder: null, until: null }
      : { detail: `${lease.holder} holds the lease.`, holder: lease.holder, until: lease.until },
};

/** The problem for a number that no member has. */
export function nodeNotFound(cluster: string, id: NodeId): Problem {
  return new Problem("node-not-found", `The cluster ${cluster} has no node ${id}.`);
}

/** One kind of problem, as it is documented at its `type`. */
export interface ProblemDefinition {
  readonly status: number;
  readonly title: string;
  /** What the problem means, whether the request had an effect, and what to do. */
  readonly description: string;
  /** Seconds after which a retry makes sense. */
  readonly retryAfterS?: number;
}

/** Problems that come from the state of a log, its producers or its consumers. */
export const logProblems = {
  "stale-producer-epoch": {
    status: 403,
    title: "A newer epoch of the producer has appended",
    description:
      "`Producer-Epoch` is lower than `epoch`, the newest that this producer id has used in the log. This writer was replaced and must stop. Nothing was written.",
  },
  "log-not-found": {
    status: 404,
    title: "There is no such log",
    description:
      "Create it with PUT /v1/logs/{log}. If it was deleted, the answer to a write has `deleted: true`, and no append creates it again. Nothing was written.",
  },
  "source-not-found": {
    status: 404,
    title: "There is no log to fork",
    description: "The log to fork does not exist. Nothing was written.",
  },
  "consumer-not-found": {
    status: 404,
    title: "There is no such consumer",
    description:
      "The log has no consumer of this name: PUT /v1/logs/{log}/consumers/{name} creates one. Nothing was written.",
  },
  "handler-not-found": {
    status: 404,
    title: "There is no such handler",
    description:
      "The Worker's code declares no handler of this name: GET /v1/handlers lists them. A removed handler can't replay or retry. Nothing was written.",
  },
  "dead-letter-not-found": {
    status: 404,
    title: "There is no such dead letter",
    description:
      "The record has no open dead letter. Maybe a retry has succeeded, or the letter was dismissed. Nothing was written.",
  },
  "handler-failed": {
    status: 409,
    title: "A handler is held up by an error",
    description:
      "The handlers can't become idle, because a log waits for a retry or has stopped. `detail` has the error.",
  },
  "handler-in-use": {
    status: 409,
    title: "The handler is still in the code",
    description:
      "Only the state of a removed handler can be deleted. Deploy the Worker without the handler first. To handle records again, use a replay. Nothing was written.",
  },
  "log-exists": {
    status: 409,
    title: "The log exists with other settings",
    description: "Its settings differ from those in the request. Nothing was written.",
  },
  "log-incomplete": {
    status: 409,
    title: "The log is being restored",
    description:
      "Its records still come from a backup or another file, so it takes no appends. The records that have arrived can be read. If the restore has stopped, run the same `timberline restore` or `timberline import` again, or delete the log. Nothing was written.",
  },
  "log-closed": {
    status: 409,
    title: "The log is closed",
    description: "It ends at `tail`, and can't be opened again. Nothing was written.",
  },
  "content-type-mismatch": {
    status: 409,
    title: "The log takes records of another media type",
    description:
      "All its records have the type `content_type`. Append records with `json` to a log of `application/json`, and other records to a log of another type. Nothing was written.",
  },
  "writer-sequence-regression": {
    status: 409,
    title: "The writer's sequence does not grow",
    description: "It must be greater than `writer_seq`, the last one, byte by byte. Nothing was written.",
  },
  "lease-held": {
    status: 409,
    title: "The consumer's lease is not yours",
    description:
      "`holder` has the lease until `until` (ms since the epoch, on the leader's clock). If they are null, the lease is over, and another client may have moved the position since. Read the consumer, take the lease again, and continue from its position. Nothing was written.",
  },
  "producer-sequence-gap": {
    status: 409,
    title: "Batches of the producer are missing",
    description:
      "A producer's batches are numbered from 0 within an epoch, without gaps: `expected_producer_seq` is the next one, and `received_producer_seq` was sent. Nothing was written. If the log has forgotten the producer, begin again at 0 in a higher epoch.",
  },
  trimmed: {
    status: 410,
    title: "The records are gone",
    description:
      "The log begins at `earliest`: records before it were removed by its retention or by a trim.",
  },
  "name-taken": {
    status: 409,
    title: "The name belongs to another shard",
    description:
      "Only in a cluster with several shards. A fork lives in the shard of its source, and a name stays in the shard of its first log, even after a deletion. A fork that was refused can also have used the name. Choose a name that was never used, or the name of the source with `~` and an ending. Nothing was written.",
  },
  moved: {
    status: 421,
    title: "The log is in another shard",
    description:
      "Only in a cluster with several shards. A session reaches the logs of one shard. Open another session, and name this log in `?log=`. Nothing was written.",
  },
  "log-gone": {
    status: 410,
    title: "The log is deleted, but has forks",
    description:
      "Its records are kept for its forks. The name can be used again once all of them are deleted. Nothing was written.",
  },
  "source-gone": {
    status: 409,
    title: "The log to fork is deleted",
    description: "Only its forks are left: fork one of them. Nothing was written.",
  },
  "batch-trimmed": {
    status: 410,
    title: "The batch was stored, and is trimmed or archived",
    description:
      "This is a retry of a batch that was stored when it was first sent. Its records have been trimmed or archived since, and their positions are not known any more. The producer's newest batch is `producer_seq`: continue after it, unless the log is `closed`. Nothing was written now.",
  },
  "sequence-mismatch": {
    status: 412,
    title: "The log's tail is not the expected one",
    description:
      "`expected_seq`, or the tail in `If-Match`, is not the log's next sequence number, which is `tail`. `fencing_token` is the log's token, which shows whether another writer has taken over. Nothing was written.",
  },
  fenced: {
    status: 412,
    title: "The log has another fencing token",
    description:
      "The log's token is `fencing_token` (null: it has none), not the token in the request. Another writer has taken over. Stop, unless you set that token yourself. Nothing was written.",
  },
  "version-mismatch": {
    status: 412,
    title: "The consumer's version is not the expected one",
    description:
      "`If-Match` does not name the consumer's `version` (0: there is no such consumer), or `If-None-Match: *` was sent and the consumer exists. Nothing was written.",
  },
  "beyond-tail": {
    status: 416,
    title: "The log does not reach that far",
    description:
      "A sequence number of the request is greater than `tail`, the log's next one. Reading from the tail itself gives an empty page. With `consistency=local` the replica may lag: give a `min_index`. Nothing was written.",
  },
  "fork-too-deep": {
    status: 422,
    title: "The fork is too far from the first log",
    description: "The records of a fork may be in at most `depth_max` other logs. Nothing was written.",
  },
} as const satisfies Readonly<Record<string, ProblemDefinition>>;

/** Problems of a cluster, its nodes and its members. */
export const clusterProblems = {
  "cluster-not-found": {
    status: 404,
    title: "The cluster is not bootstrapped yet",
    description:
      "The first request for logs does that, such as GET /v1/logs. If the cluster had logs before, check the variable `TIMBERLINE_CLUSTER`.",
  },
  "cluster-in-use": {
    status: 409,
    title: "The cluster is in use",
    description:
      "The variable `TIMBERLINE_CLUSTER` names it, and only an earlier cluster can be purged. To erase this one, give `TIMBERLINE_CLUSTER` another name and deploy first. Nothing happened.",
  },
  "shard-not-found": {
    status: 404,
    title: "There is no such shard",
    description:
      "The status of the cluster lists its shards. A cluster with one shard has only the shard `0`.",
  },
  "node-not-found": {
    status: 404,
    title: "There is no such node",
    description:
      "The cluster has no member with this number, or the member can't do this: `configuration` in the cluster's status lists the members. If you have just removed it, that is done. Nothing happened.",
  },
  "split-refused": {
    status: 409,
    title: "The shard can't do this now",
    description:
      "A shard makes one split at a time, needs all of its members for it, and can't get smaller than a sixteenth of the cluster. `detail` says what is in the way, and the status shows a split that is in progress. Nothing was changed.",
  },
  "members-change-in-progress": {
    status: 409,
    title: "Another change of the members is in progress",
    description:
      "There is one change at a time, and `configuration` shows its progress. It continues by itself: ask again when the cluster's status says `stable`. Removing learners that do not catch up ends their change. No member was changed.",
  },
  "stale-configuration": {
    status: 412,
    title: "The configuration in force is not the expected one",
    description:
      "`expected_index` is not the index of `configuration`, which is in force: the members were changed since, maybe by the same request. No member was changed.",
  },
  "cluster-size": {
    status: 422,
    title: "The cluster can't have this number of members",
    description:
      "After the change there must be at least one voter, and at most `members_max` members. No member was changed.",
  },
  "transfer-failed": {
    status: 503,
    title: "The member did not become the leader",
    description:
      "The member may be unreachable, fail each time, or be too far behind to catch up within an election timeout. The old leader continues to lead, or another node was elected meanwhile. The cluster's status shows the leader and the state of the member. Try again.",
    retryAfterS: 1,
  },
  "members-silent": {
    status: 503,
    title: "The remaining voters could not commit anything",
    description:
      "No majority of them has answered the leader within an election timeout. Remove the lost members and keep the working ones, or add new members in their place. No member was changed. Try again if they come back.",
    retryAfterS: 1,
  },
  "cluster-incomplete": {
    status: 503,
    title: "Not all nodes of the cluster could be reached",
    description:
      "So some nodes were not set up or erased, or some shards lack a tenant's new limits. Send the same request again until it succeeds: it continues where this one stopped.",
    retryAfterS: 1,
  },
  "node-lost": {
    status: 503,
    title: "A node of the cluster has lost its storage",
    description:
      "`nodes` have lost their votes, and could vote twice if they were set up again. Replace them by new members. If no member is left, restore a backup. Nothing was changed.",
  },
} as const satisfies Readonly<Record<string, ProblemDefinition>>;

/** Problems of WebSockets. */
export const sessionProblems = {
  "follow-refused": {
    status: 409,
    title: "The session can't have this live reader",
    description:
      "The session has a live reader with this number, or has reached its limit of live readers. End one, or use another number. Nothing happened.",
  },
  "upgrade-required": {
    status: 426,
    title: "The route accepts only WebSockets",
    description:
      "Send `Upgrade: websocket`, and `Sec-WebSocket-Protocol: timberline.v1` or none. A sub-protocol that carries a token needs `timberline.v1` beside it. Nothing happened.",
  },
} as const satisfies Readonly<Record<string, ProblemDefinition>>;

/** Every problem that the API answers with, by the last segment of its `type`. The names are stable. */
export const problemTable = {
  ...logProblems,
  ...clusterProblems,
  ...sessionProblems,
  "invalid-request": {
    status: 400,
    title: "The request is not valid",
    description:
      "A path segment, query parameter or header is malformed, unknown or missing, or contradicts another one. Or the body was cut off. `detail` says which, and `errors` may list each fault. Nothing happened.",
  },
  "invalid-body": {
    status: 400,
    title: "The body is not valid",
    description:
      "The body is empty, not UTF-8, not JSON, or not of the documented shape. If known, `errors` says what is wrong and where, and `record` is the position of the faulty record in the batch. Nothing was written.",
  },
  unauthorized: {
    status: 401,
    title: "A valid bearer token is needed",
    description:
      "Send `Authorization: Bearer TOKEN`, with an admin token, or a signed token (JWT) of a secret (HS256) or of the identity provider (RS256, ES256, EdDSA) with the claims `actions` and `prefix`, not expired: see docs/reference/authorization.md. `detail` says what is wrong with it. An `EventSource` or a `WebSocket` of a browser sends it in the query or in a sub-protocol: see docs/guides/browsers.md. Nothing happened.",
  },
  forbidden: {
    status: 403,
    title: "The token does not allow this",
    description:
      "The token's `actions` or `prefix` do not cover the request; or it is in the query, and does not expire within an hour. `detail` says which. Nothing happened.",
  },
  "origin-refused": {
    status: 403,
    title: "Pages of this origin may not use the cluster",
    description:
      "A local cluster without a secret serves pages of its own machine, under a name like `localhost`. A site with its own login serves its own pages. `/mcp` serves no pages of other origins. All also serve the origins in `TIMBERLINE_CORS_ORIGINS`. `detail` says which origin is missing there. Nothing happened.",
  },
  "route-not-found": {
    status: 404,
    title: "There is no such route",
    description: "See /openapi.json for the routes. A slash in a log's name is written %2F.",
  },
  "method-not-allowed": {
    status: 405,
    title: "The route does not take this method",
    description: "The header `Allow` lists the methods that it takes.",
  },
  "not-acceptable": {
    status: 406,
    title: "None of the accepted media types can be given",
    description: "`available` lists the media types that the route gives.",
  },
  "body-timeout": {
    status: 408,
    title: "The body did not arrive in time",
    description: "The whole body must arrive within 30 seconds. Nothing was written.",
  },
  "too-large": {
    status: 413,
    title: "The request is too large",
    description:
      "A body, a batch or one record has more than `bytes_max` bytes, or a batch has more than `records_max` records. If one record is too large, `record` is its position in the batch. Send less at once. Nothing was written.",
  },
  "unsupported-media-type": {
    status: 415,
    title: "The body's media type or encoding is not accepted",
    description: "JSON must be UTF-8, and bodies must not be compressed. Nothing was written.",
  },
  internal: {
    status: 500,
    title: "The server is at fault",
    description: "This is a defect of the server, not of the request. A write may have happened.",
  },
  misconfigured: {
    status: 500,
    title: "The server's configuration is not valid",
    description:
      "`detail` says which variable, binding, export or migration is wrong, and how to fix it. Don't retry. A deployed cluster refuses every request until it has `TIMBERLINE_ADMIN_TOKEN`, `TIMBERLINE_JWT_SECRET` or `TIMBERLINE_JWKS_URL`: see docs/reference/authorization.md. Nothing happened.",
  },
  unavailable: {
    status: 503,
    title: "Something that the request needs is not ready",
    description:
      "`detail` says what it is: a node that did not answer, a leader that was just elected or woken and can't change the members yet, or keys that could not be fetched from `TIMBERLINE_JWKS_URL`. Nothing happened. Try again. If it lasts, see the Worker's logs.",
    retryAfterS: 1,
  },
  "no-leader": {
    status: 503,
    title: "No leader answered in time",
    description:
      "No leader answered, or confirmed a linearizable read, within `timeout_ms`. Maybe an election was in progress, or a majority of the voters can't be reached. The cluster's status shows which nodes answer. A write did not happen. Try again.",
    retryAfterS: 1,
  },
  unreadable: {
    status: 503,
    title: "No reachable node can read the records",
    description:
      "The asked nodes can't find these records in their rows. Other nodes may have them. Try again, and see the Worker's logs, which name the log and the records.",
    retryAfterS: 1,
  },
  "archive-unavailable": {
    status: 503,
    title: "The archive can't be read now",
    description:
      "These records were moved to the cluster's bucket, which did not give them in time. Newer records can be read, and appends go on. Try again, and see the Worker's logs.",
    retryAfterS: 1,
  },
  "storage-full": {
    status: 507,
    title: "The cluster's storage is full",
    description:
      "The nodes have no room for these records, or for this log. Nothing was written, and further attempts are refused until there is room: trim or delete logs. If your account is on the paid plan, check that the variable `TIMBERLINE_PLAN` says so. Smaller batches may still fit. Reads, trims and deletions still work, and existing consumers can still move. See docs/guides/operating.md.",
  },
  "quota-exceeded": {
    status: 403,
    title: "The tenant has reached a limit",
    description:
      "The token, or an administrator, limits the bytes or the logs of this tenant. Nothing was written. Trim or delete some, or ask for a higher limit. Reads still work, and existing consumers can still move. See docs/guides/tenants.md.",
  },
  "account-limit": {
    status: 503,
    title: "The Cloudflare account has reached a limit",
    description:
      "`account_limit.name` is `requests`, `duration`, `rows-read` or `rows-written` of the free plan, or `spending`. `account_limit.until` is its end, ms since the epoch; null for `spending`. An append, or another write to one log, did not happen. A request of several steps, such as a restore or a change of a cluster, may have done some of them. If the limit cuts off a write, the problem is `outcome-unknown`, which has `account_limit` too. See docs/guides/incidents.md.",
    retryAfterS: 60,
  },
  "upgrade-in-progress": {
    status: 503,
    title: "Some nodes don't know this yet",
    description:
      "A new version is being deployed, and not all nodes of the cluster run it. Or a node has not answered the current leader yet, so its version is not known. The cluster's status shows the `format` of each member. Nothing happened. Try again once all run the new version and answer. Replace a node that is lost.",
    retryAfterS: 1,
  },
  "too-many-requests": {
    status: 429,
    title: "The tenant sends too many requests",
    description:
      "The tenant has used its quota of a node or of the Worker: requests, uncommitted bytes, waiting reads, sockets, live readers, memory or time. Or it has reached its limit of appends a second. `detail` says which. Nothing was written. Try again.",
    retryAfterS: 1,
  },
  overtaken: {
    status: 409,
    title: "Something newer happened first",
    description:
      "The request was on its way for unusually long, and meanwhile its log, consumer or handler was created, deleted or changed, or its producer began at 0. So the request may not have been meant for what is there now. Nothing was written. Check the current state, and send the request again if you still want it.",
  },
  "outcome-unknown": {
    status: 503,
    title: "It is not known whether this happened",
    description:
      "The request may have taken effect, or may still do so. An append with `Producer-Id`, `Producer-Epoch` and `Producer-Seq` can be sent again safely: it is stored once. Without them, read the log before you send it again. A conditional request may be refused because its own first attempt succeeded: read the log, or the consumer, first.",
  },
} as const satisfies Readonly<Record<string, ProblemDefinition>>;

export type ProblemName = keyof typeof problemTable;

export function isProblemName(name: string): name is ProblemName {
  return Object.hasOwn(problemTable, name);
}

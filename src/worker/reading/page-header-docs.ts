/** Documents a header of a response. */
export function header(type: "integer" | "boolean" | "string", description: string) {
  return { description, schema: { type } };
}

/** The headers of a page, in every format. */
export const pageHeaderDocs = {
  "Timberline-Index": header(
    "integer",
    "The commit index at which the page was read. You can pass it as `min_index`.",
  ),
  "Timberline-Next": header("integer", "Where the next page begins."),
  "Timberline-Epoch": header(
    "integer",
    "The epoch of the record before `Timberline-Next`, if there is one. Continue with `from=NEXT@EPOCH`.",
  ),
  "Timberline-Tail": header("integer", "The log's next sequence number."),
  "Timberline-Complete": header("boolean", "False if a limit cut the page short."),
  "Timberline-Closed": header("boolean", "True if the log is closed and this page reaches its end."),
  "Timberline-TTL": header(
    "integer",
    "The log's `ttl_s`, if it has one. Read again within this time to keep it alive.",
  ),
};

/** The headers of a page that can be cached. */
export const cacheHeaderDocs = {
  ETag: header("string", "The tag of a page that never changes, for `If-None-Match`."),
  "Cache-Control": header("string", "`private, no-cache` for a page that never changes, else `no-store`."),
  "Timberline-Crowded": header(
    "boolean",
    "If present: follow this log by long polls with `consistency=cached`.",
  ),
};

/** The additional headers of raw bytes. */
export const rawHeaderDocs = {
  "Timberline-Seq": header("integer", "Only for raw bytes: the record's sequence number."),
  "Timberline-Timestamp": header("integer", "Only for raw bytes: the record's time, in ms since the epoch."),
};

import { headerDoc } from "../reading/page-header-docs.ts";

/** Documents a header that is `true` or absent. */
const truth = (description: string) => ({ description, schema: { type: "string" as const, enum: ["true"] } });

/** The response headers of the Durable Streams API. CORS exposes all of them. */
export const headerDocs = {
  ETag: headerDoc("string", "The tag of exactly these bytes, for `If-None-Match`."),
  Location: headerDoc("string", "The URL of the new stream."),
  "Producer-Epoch": headerDoc("integer", "The producer's current epoch."),
  "Producer-Expected-Seq": headerDoc(
    "integer",
    "The sequence number of the batch that is missing. With `overtaken`, it is the batch to wait for " +
      "before this one is sent again.",
  ),
  "Producer-Received-Seq": headerDoc("integer", "The sequence number that was sent instead."),
  "Producer-Seq": headerDoc("integer", "The highest sequence number of the producer in this epoch."),
  "Retry-After": headerDoc("integer", "How many seconds to wait before a retry."),
  "Stream-Closed": truth("The stream is closed, and ends here."),
  "Stream-Cursor": headerDoc(
    "integer",
    "Pass this as `cursor` in the next request, so that no cache gives a reader the same response twice.",
  ),
  "Stream-Expires-At": headerDoc("string", "When the stream ends (RFC 3339)."),
  "Stream-Next-Offset": headerDoc(
    "string",
    "Where to continue reading: the end of the stream or of the page.",
  ),
  "Stream-SSE-Data-Encoding": headerDoc("string", "`base64`, if the events carry bytes."),
  "Stream-TTL": headerDoc("integer", "How long the stream lives after it was last used, in seconds."),
  "Stream-Up-To-Date": truth("There are no more messages now."),
};

/** The documentation of the named headers. */
export function documentedHeaders(...names: readonly (keyof typeof headerDocs)[]) {
  return Object.fromEntries(names.map((name) => [name, headerDocs[name]]));
}

/** The headers of the response to a preflight. */
export const preflightHeaderDocs = {
  "Access-Control-Allow-Origin": headerDoc(
    "string",
    "`*`, or the origin, if it is one of `TIMBERLINE_CORS_ORIGINS`.",
  ),
  "Access-Control-Allow-Methods": headerDoc("string", "The methods that the path supports."),
  "Access-Control-Allow-Headers": headerDoc("string", "The headers that a page may send."),
  "Access-Control-Max-Age": headerDoc("string", "How long this may be cached, in seconds."),
};

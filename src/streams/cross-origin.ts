import { type OpenFace, problemHeaders, requestHeaders } from "../http/browsers/cross-origin.ts";
import { headerDocs } from "./header-docs.ts";

/** The protocol allows all pages, unless the operator names origins. */
export const streamsFace: OpenFace = {
  allowHeaders: [
    ...requestHeaders,
    "Stream-Closed",
    "Stream-Expires-At",
    "Stream-Fork-Offset",
    "Stream-Fork-Sub-Offset",
    "Stream-Forked-From",
    "Stream-Seq",
    "Stream-TTL",
  ],
  exposeHeaders: [...new Set([...problemHeaders, ...Object.keys(headerDocs)])],
  originsByDefault: "*",
};

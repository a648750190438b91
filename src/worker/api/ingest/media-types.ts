// Decides how a body is read. A binary format would be cut at each byte that looks like a line feed, so a
// type must be known to hold text.

import { dataViewOf } from "../../../base/bytes.ts";
import { isUtf8Range } from "../../../base/utf8.ts";
import { mediaTypes, parseMediaType } from "../../../protocol/http/media-type.ts";
import { ProblemError } from "../../../protocol/http/problem.ts";
import type { Syntax } from "./records.ts";

/** No type, text, the names of NDJSON, and what curl sends by default. */
const lineTypes = /^(|text\/.+|application\/((x-)?(ndjson|jsonl|jsonlines)|x-www-form-urlencoded))$/;

/** These say nothing about the unpacked body. */
const opaqueTypes = /^application\/(octet-stream|(x-)?gzip)$/;

/** Throws the problem `unsupported-media-type`. */
export function syntaxOf(contentType: string | null, body: Uint8Array): Syntax {
  const { essence, charset } = parseMediaType(contentType);
  // A line feed has several bytes in these encodings.
  const hasWideMark = body.length > 1 && [0xfffe, 0xfeff].includes(dataViewOf(body).getUint16(0));
  if (hasWideMark || /^utf-?(16|32)/.test(charset ?? ""))
    throw unsupported("Text must not be UTF-16 or UTF-32.");
  if (essence === mediaTypes.json || essence.endsWith("+json")) return "json";
  if (lineTypes.test(essence)) return "lines";
  if (!opaqueTypes.test(essence)) throw unsupported("The Content-Type must be JSON, NDJSON or text.");
  if (isUtf8Range(dataViewOf(body), 0, body.length)) return "lines";
  throw unsupported(`A body of the type ${essence} must be UTF-8.`);
}

const unsupported = (rule: string): ProblemError =>
  new ProblemError("unsupported-media-type", `${rule} /v1/logs/{log}/records stores any body as one record.`);

/**
 * The first line of an export says which records follow, so that a reader notices a file that was cut between
 * two lines. A last line could not do that: without it, the rest would look like a file written by hand.
 */
import { describeFormats } from "../../../base/other-format.ts";
import type { LinesPage } from "../../../client/reading.ts";
import { formatCount } from "../../../wording/text.ts";
import { CliError } from "../failure.ts";

/** The value of `timberline_export`. */
const FORMAT = 1;
const headerStart = Buffer.from('{"timberline_export":');
const headerPattern = /^\{"timberline_export":1,"from":(\d+),"until":(\d+)\}$/;

/** Adds the header to the pages of `readLines`, which end at the first page's tail. */
export async function* withExportHeader(pages: AsyncIterable<LinesPage>): AsyncGenerator<LinesPage> {
  let isFirst = true;
  for await (const page of pages) {
    const header = { timberline_export: FORMAT, from: page.next - page.records.length, until: page.tail };
    yield isFirst ? { ...page, records: [JSON.stringify(header), ...page.records] } : page;
    isFirst = false;
  }
}

/** Counts the records after each header of an input. An input without a header always passes. */
export class ExportCheck {
  #range: { readonly from: number; readonly until: number } | null = null;
  #count = 0;

  /** Where the exported log begins, or null before a header. */
  get from(): number | null {
    return this.#range?.from ?? null;
  }

  /** Yields the lines that are not headers. Throws `CliError`. */
  *recordsIn<Line extends { readonly bytes: Buffer; readonly number: number }>(
    lines: readonly Line[],
  ): Generator<Line> {
    for (const line of lines) {
      if (headerStart.equals(line.bytes.subarray(0, headerStart.length)))
        this.#begin(String(line.bytes), line.number);
      else {
        this.#count += 1;
        yield line;
      }
    }
  }

  /** Throws `CliError` if records are missing. */
  assertComplete(): void {
    if (this.#range === null) return;
    const { from, until } = this.#range;
    if (this.#count >= until - from) return;
    throw new CliError(
      `The export is incomplete: it has ${this.#count.toLocaleString("en")} of its ` +
        `${formatCount(until - from, "record")}, which go from ${from} to ${until - 1}. ` +
        "Export the log again, or remove the first line to use only these.",
    );
  }

  #begin(header: string, number: number): void {
    // Several exports may have been joined with `cat`.
    this.assertComplete();
    const match = headerPattern.exec(header.replaceAll(/\s/g, ""));
    if (match === null) throw new CliError(`Line ${number} begins an export that ${faultOf(header)}.`);
    this.#range = { from: Number(match[1]), until: Number(match[2]) };
    this.#count = 0;
  }
}

function faultOf(header: string): string {
  const format = Number.parseInt(header.slice(headerStart.length), 10);
  return format > FORMAT
    ? `${describeFormats(format, [FORMAT])}. Upgrade Timberline to read it`
    : "is damaged";
}

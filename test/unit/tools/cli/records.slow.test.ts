import { Readable } from "node:stream";
import { expect, test } from "vitest";
import { RECORD_BYTES_MAX } from "../../../../src/log/limits.ts";
import { type InputFormat, inputRecords } from "../../../../src/tools/cli/files/records.ts";

const read = async (text: string, format: InputFormat) =>
  (await Readable.from(inputRecords(Readable.from([Buffer.from(text)]), format)).toArray()).flat();

test.each(["json", "records"] as const)(
  "%s ignores a byte order mark, also of joined files",
  async (format) => {
    const line = '{"json":1}\r\n';
    expect(await read(`\ufeff${line}\ufeff\r\n\ufeff${line}`, format)).toEqual(
      await read(line + line, format),
    );
  },
);

test.each(["lines", "file"] as const)("%s keeps a byte order mark, like any other bytes", async (format) => {
  expect(await read("\ufeffa", format)).toMatchObject([{ text: expect.stringContaining("\ufeffa") }]);
});

test.each([
  ["file", ""],
  ["lines", ""],
  ["lines", "\n"],
  ["json", ""],
] as const)("%s with the end %j takes the largest record that HTTP takes", async (format, end) => {
  const largest = "1".repeat(RECORD_BYTES_MAX) + end;
  expect(await read(largest, format)).toMatchObject([{ bytes: RECORD_BYTES_MAX }]);
  const refusal = await read(`1${largest}`, format).catch(String);
  expect(refusal).toContain(`${RECORD_BYTES_MAX} bytes`);
  expect(refusal).not.toContain(`--format ${format}`);
});

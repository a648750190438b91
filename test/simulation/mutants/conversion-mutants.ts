import { foundBy, type TestedMutant } from "./mutant.ts";

/** Each takes out one conversion of an earlier release's data. */
export const conversionMutants: readonly TestedMutant[] = foundBy("test/unit/releases/frozen.test.ts", [
  {
    name: "conversion: schema 6 is refused",
    file: "src/node/database/node-row.ts",
    original: "EARLY_SCHEMAS: readonly number[] = [6, 8]",
    fault: "EARLY_SCHEMAS: readonly number[] = [8]",
    named: "ea7afac2.* its database",
  },
  {
    name: "conversion: backup 6 is refused",
    file: "src/backup/sections.ts",
    original: "EARLY_VERSIONS: readonly number[] = [2, 5, 6]",
    fault: "EARLY_VERSIONS: readonly number[] = [2, 5]",
    named: "1c0314c9.* its backup",
  },
  {
    name: "conversion: each entry must have ids",
    file: "src/log/entry-codec.ts",
    original: 'typeof fields[0] === "object" ? fields.shift() : null',
    fault: "fields.shift()",
    named: "1c0314c9.* its database",
  },
  {
    name: "conversion: each name must have a stamp",
    file: "src/log/state-machine/schema.ts",
    original: "missingAs(toIndex(1), toRaftIndex)",
    fault: "toRaftIndex",
    named: "1c0314c9.* its database",
  },
  {
    name: "conversion: the fingerprints of backup 2 stay as they are",
    file: "src/backup/format-2.ts",
    original: "convertFingerprint(fingerprint, records)",
    fault: "fingerprint",
    named: "2138e3a3.* its backup",
  },
  {
    name: "conversion: the handlers of backup 2 lack fields",
    file: "src/handlers/backup/read-backup.ts",
    original: "withMissingFields(sections)",
    fault: "sections",
    named: "2138e3a3.* its backup",
  },
  {
    name: "conversion: a repeated call is not found under its early id",
    file: "src/log/decide-append.ts",
    original: "sharedId(tuple.id)",
    fault: "tuple.id",
    named: "2138e3a3.* its backup",
  },
  {
    name: "conversion: the fingerprints of an export of schema 2 stay as they are",
    file: "src/tools/cli/backup/import-log.ts",
    original: " || isOfSchema2({ ...producer, fingerprint }, records)",
    fault: "",
    named: "2138e3a3.* its exports",
  },
  {
    name: "conversion: an export's fingerprint can't be a number",
    file: "src/tools/cli/backup/imported.ts",
    original: "z.string().regex(FINGERPRINT_PATTERN), natural]",
    fault: "z.string().regex(FINGERPRINT_PATTERN)]",
    named: "a38fe576.* its exports",
  },
]);

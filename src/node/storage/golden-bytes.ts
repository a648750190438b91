/** The bytes of `golden-rows.ts`, in Base64. `npm run golden` writes this file. */
export const goldenBytes: Readonly<Record<string, string>> = {
  node: `
    +NbbQpQB2cZ7InNoYXJkIjoibWFpbiIsImlkIjoxLCJyZWdpb24iOiJ3ZXVyIiwicmVnaW9ucyI6WyJ3ZXVyIl0sImNvbmZpZ3Vy
    YXRpb24iOnsidm90ZXJzIjpbMV0sIm91dGdvaW5nIjpbXSwibGVhcm5lcnMiOltdLCJsZWF2aW5nIjpbXSwicmVnaW9ucyI6eyIx
    Ijoid2V1ciJ9LCJuZXh0SWQiOjIsImZvcm1hdCI6MX0sImNvbmZpZ3VyYXRpb25JbmRleCI6MH3Dwg==`,
  checkpoint: `
    +FapoZUBATQCkZKhYaFi`,
  directory: `
    kEB545kBkjQBApGSAwSRBZGSBjSRkjQHCAk=`,
  raftMetadata: `
    CEpUwZYBkZU0BwLOkt0nscQCMTKTAaNrZXkCNJIDBJGSBQY=`,
  logHeader: `
    Lsz705sBATQCAwQFBgcICQ==`,
  logData: `
    lAGRlTQHAc548+fCxAIxMsQCMTKRljSja2V5AQIDBA==`,
  raftState: `
    lQGTAQLClQMENAWRBqJ7fZQ0AQKTlgHDApEDBJMFkQYHkqJsLwg0`,
  create: `
    mwEAFZCkbmFtZTUWxEuXAZ01AwTDlaFwKSqhZiuldG9rZW6md3JpdGVyljOmc291cmNlNQeRkjM1CAUCkqRmaWxlNQaTCQoLgaR0
    dGxTAQyTNQ3Cw5GSDjWVoXApKqFmK5IXxAIxMjQ=`,
  append: `
    ngEBFZOSq24vfi0hd34wMDZoxAOSATORp2wvMjFmL2eSoWGhYjM1F8QCMTIWoXApKqFmKw==`,
  alter: `
    nAEDFZCkbmFtZTM1FsPES5cBnTUDBMOVoXApKqFmK6V0b2tlbqZ3cml0ZXKWM6Zzb3VyY2U1B5GSMzUIBQKSpGZpbGU1BpMJCguB
    pHR0bFMBDJM1DcLDkZIONZWhcCkqoWYrkhfEAjEy`,
  delete: `
    mQECFZCkbmFtZTM1FsRLlwGdNQMEw5WhcCkqoWYrpXRva2VupndyaXRlcpYzpnNvdXJjZTUHkZIzNQgFApKkZmlsZTUGkwkKC4Gk
    dHRsUwEMkzUNwsORkg41`,
  metadata: `
    mgEEFZAzNRaja2V5xAIxMqNkdWU=`,
  archive: `
    mgEFFZCkbmFtZTM1FsRLlwGdNQMEw5WhcCkqoWYrpXRva2VupndyaXRlcpYzpnNvdXJjZTUHkZIzNQgFApKkZmlsZTUGkwkKC4Gk
    dHRsUwEMkzUNwsORkg41lwIDNQQFkZQ1AQIDAQ==`,
  records: `
    lAGUAMQCMTKkbmFtZaV2YWx1ZZMBxAIxMqpoYW5kbGVyIGlkkgLEAjEy`,
  page: `
    kwzroJcBoWGhesRjZC9kdWUKbC8yMWYvYi8yMnMKbC8yMWYvaApsLzIxZi9pCmwvMjFmL2svaGFuZGxlcgpsLzIxZi9tL2tleQps
    LzIxZi9wL3AgeHg3CnYvbmFtZQp3L2hhbmRsZXIvbmFtZQp5xCgAAAAIAAAAHQAAACMAAAB7AAAAzQAAANoAAADnAAAA7wAAAPUA
    AAD1xPWSAZIzo2tleZIBmDQBNQIDBJWhcCkqoWYrxAIxMpIBkzUBApIBlTOkbmFtZcM0xEuXAZ01AwTDlaFwKSqhZiuldG9rZW6m
    d3JpdGVyljOmc291cmNlNQeRkjM1CAUCkqRmaWxlNQaTCQoLgaR0dGxTAQyTNQ3Cw5GSDjWSAZcBAoKldW50aWwFpHNpemUGA4el
    ZXJyb3KhZaVzaW5jZQGiYXQCqGZhaWx1cmVzA6hhdHRlbXB0cwSnYmFja29mZsCpcmVzdW1lZEF0BcAEkgGUNAGjZHVlxAIxMpIB
    mTQBNQIDKSqhZiuSAZUBAgMEBZIBkwECA5GTCQEC`,
  blob: `
    kgHOCTgNJQ==`,
};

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
    S9cOlpYBkZU0BwLOkt0nscQCMTKTAaNrZXkCNJIDBJGTBQaRBw==`,
  logHeader: `
    Lsz705sBATQCAwQFBgcICQ==`,
  logData: `
    lAGRlTQHAc548+fCxAIxMsQCMTKRljSja2V5AQIDBA==`,
  raftState: `
    lQGTAQLClQMENAWRBqJ7fZQ0AQKUlgHDApEDBJMFkQYHkqJsLwg0CQ==`,
  create: `
    nAEAFZDApG5hbWU1FsRNmAGdNQMEw5WhcCkqoWYrpXRva2VupndyaXRlcpYzpnNvdXJjZTUHkZIzNQgFApOkZmlsZTUDBpMJCguB
    pHR0bFMBDJM1DcLDkZIONcOVoXApKqFmK5IXxAIxMjQ=`,
  append: `
    nwEBFZOSq24vfi0hd34wMDZoxAOSATORp2wvMjFmL2eSoWGhYpKRk6JpZBgZGjM1F8QCMTIWoXApKqFmKw==`,
  alter: `
    nQEDFZDApG5hbWUzNRbDxE2YAZ01AwTDlaFwKSqhZiuldG9rZW6md3JpdGVyljOmc291cmNlNQeRkjM1CAUCk6RmaWxlNQMGkwkK
    C4GkdHRsUwEMkzUNwsORkg41w5WhcCkqoWYrkhfEAjEy`,
  delete: `
    mgECFZDApG5hbWUzNRbETZgBnTUDBMOVoXApKqFmK6V0b2tlbqZ3cml0ZXKWM6Zzb3VyY2U1B5GSMzUIBQKTpGZpbGU1AwaTCQoL
    gaR0dGxTAQyTNQ3Cw5GSDjXD`,
  metadata: `
    mwEEFZDAMzUWo2tlecQCMTKjZHVl`,
  archive: `
    mwEFFZDApG5hbWUzNRbETZgBnTUDBMOVoXApKqFmK6V0b2tlbqZ3cml0ZXKWM6Zzb3VyY2U1B5GSMzUIBQKTpGZpbGU1AwaTCQoL
    gaR0dGxTAQyTNQ3Cw5GSDjXDlwIDNQQFkZQ1AQIDAQ==`,
  records: `
    lAGUAMQCMTKkbmFtZaV2YWx1ZZMBxAIxMqpoYW5kbGVyIGlkkgLEAjEy`,
  page: `
    ollXMpcBoWGhesRHYy8KZC9kdWUKbC8yMWYvYi8yMnMKbC8yMWYvaApsLzIxZi9pCmwvMjFmL20va2V5CmwvMjFmL3AvcCB4eDcK
    di9uYW1lCnnEJAAAAAMAAAALAAAAIAAAACYAAACAAAAAjQAAAJoAAACjAAAAo8SjkgEBkgGSM6NrZXmSAZg0ATUCAwSVoXApKqFm
    K8QCMTKSAZM1AQKSAZUzpG5hbWXDNMRNmAGdNQMEw5WhcCkqoWYrpXRva2VupndyaXRlcpYzpnNvdXJjZTUHkZIzNQgFApOkZmls
    ZTUDBpMJCguBpHR0bFMBDJM1DcLDkZIONcOSAZQ0AaNkdWXEAjEykgGZNAE1AgMpKqFmK5IBlgECAwQFNJGTCAEC`,
  blob: `
    kgHOCTgNJQ==`,
};

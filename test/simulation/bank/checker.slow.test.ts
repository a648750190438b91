import { expect, test } from "vitest";
import { type BankCall, type BankRead, checkBank, historyBefore, type LetterRequest } from "./checker.ts";
import type { Account, Command } from "./handler.ts";

function answered(command: Command, invoked: number, balance: number, nonce = 0): BankCall {
  const outcome = { isAccepted: true, balance, nonce };
  return { account: "ann", command, invoked, returned: invoked + 1, outcome };
}

const deposit = answered({ kind: "deposit", id: "d", amount: 10 }, 0, 10);
const hold = answered({ kind: "hold", id: "h", amount: 4, delayMs: 50 }, 10, 6);
const transfer = answered({ kind: "transfer", id: "t", amount: 5, to: "bob", delayMs: 50 }, 20, 1);

function soundRun() {
  const ann: Account = { balance: 5, statement: [] };
  ann.statement.push(["deposit", "d", 0], ["hold", "h", 10], ["transfer", "t", 20], ["release", "h", 60]);
  const bob: Account = { balance: 5, statement: [["credit", "t", 65]] };
  const read: BankRead = { account: "ann", invoked: 12, returned: 13, balance: 6, lines: 2 };
  const letters: LetterRequest[] = [];
  return { calls: [deposit, hold, transfer, deposit], reads: [read], letters, read, ann, bob };
}

type Run = ReturnType<typeof soundRun>;

const findingsIn = ({ ann, bob, ...history }: Run): string =>
  [...checkBank(history, new Map(Object.entries({ ann, bob })), 5)].join("\n");

test("a sound history passes", () => expect(findingsIn(soundRun())).toBe(""));

test.each<[string, (run: Run) => unknown]>([
  ["nobody sent", ({ bob }) => bob.statement.push(["deposit", "x", 70])],
  ["ends with -1", ({ bob }) => Object.assign(bob, { balance: -1 })],
  ["applied twice", ({ ann }) => ann.statement.push(["deposit", "d", 70])],
  ["the retries of", ({ calls }) => calls.push(answered(hold.command, 30, 6, 1))],
  ["failed, but had an effect", ({ calls }) => calls.splice(1, 1, { ...hold, outcome: "failed" })],
  ["but left 6", ({ calls }) => calls.splice(1, 1, answered(hold.command, 10, -4))],
  ["is not in ann", ({ ann }) => ann.statement.shift()],
  ["credit t has no cause", ({ ann }) => ann.statement.splice(2, 1)],
  ["hold h has 0 outputs", ({ ann }) => ann.statement.pop()],
  ["transfer t has 2 outputs", ({ bob }) => bob.statement.push(["credit", "t", 80])],
  ["reached ann", ({ ann, bob }) => ann.statement.push(...bob.statement.splice(0))],
  ["fired 1 ms early", ({ ann }) => ann.statement.splice(3, 1, ["release", "h", 59])],
  ["fired 6 ms early", ({ bob }) => bob.statement.splice(0, 1, ["credit", "t", 64])],
  ["saw 7 after 2 lines", ({ read }) => Object.assign(read, { balance: 7 })],
  ["not linearizable: hold", ({ read }) => Object.assign(read, { balance: 10, lines: 1 })],
  ["not linearizable: transfer", ({ read }) => Object.assign(read, { balance: 1, lines: 3 })],
  ["the bank has 5 instead of 10", ({ bob }) => Object.assign(bob, { balance: 0, statement: [] })],
])("finds: %s", (finding, spoil) => {
  const run = soundRun();
  spoil(run);
  expect(findingsIn(run)).toContain(finding);
});

test("a restore may only lose the calls that were answered after its backup began", () => {
  const run = soundRun();
  run.calls.push(answered({ kind: "deposit", id: "late", amount: 1 }, 90, 6));
  expect(findingsIn({ ...run, ...historyBefore(run, 80) })).toBe("");
  expect(findingsIn({ ...run, ...historyBefore(run, 100) })).toContain("late was answered");
});

const refused = (call: BankCall, invoked: number): BankCall => ({
  ...call,
  invoked,
  returned: invoked + 1,
  outcome: "refused",
});
const appended: BankCall = { ...answered({ kind: "deposit", id: "a", amount: 2 }, 70, 7), outcome: "stored" };
const correction = answered({ kind: "correction", id: "c", amount: 2 }, 70, 7);

const dismissal: LetterRequest = { action: "dismiss", kind: "credit", id: "t", invoked: 80, returned: 81 };
const retry: LetterRequest = { ...dismissal, action: "retry", invoked: 70, returned: 71 };
const noCredit: Account = { balance: 0, statement: [] };

/** The sound run, with more requests and other final states. */
function findingsWith({ calls = [], reads = [], ...rest }: Partial<Run>): string {
  const run = soundRun();
  return findingsIn({ ...run, ...rest, calls: [...run.calls, ...calls], reads: [...run.reads, ...reads] });
}

const annAfter = ({ command: { kind, id } }: BankCall): Account => ({
  balance: 7,
  statement: [...soundRun().ann.statement, [kind, id, 70]],
});

test.each<[string, Partial<Run>]>([
  ["an append that is applied", { calls: [appended], ann: annAfter(appended) }],
  ["a dismissed append", { calls: [appended], letters: [{ ...dismissal, kind: "deposit", id: "a" }] }],
  ["a correction", { calls: [correction], ann: annAfter(correction) }],
  ["a refusal before a retry that succeeds", { calls: [refused(hold, 5)] }],
  ["a dismissed credit", { letters: [dismissal], bob: noCredit }],
  ["a credit whose dismissal was lost", { letters: [{ ...dismissal, returned: Infinity }] }],
  ["a retry that was faster than a dismissal", { letters: [retry, dismissal] }],
])("maintenance allows %s", (_, more) => expect(findingsWith(more)).toBe(""));

test.each<[string, Partial<Run>]>([
  ["a was stored, but is not in ann", { calls: [appended], letters: [dismissal], bob: noCredit }],
  ["c was answered, but is not in ann", { calls: [correction] }],
  [
    "c failed, but had an effect",
    { calls: [{ ...correction, outcome: "failed" }], ann: annAfter(correction) },
  ],
  ["h was answered, and later refused", { calls: [refused(hold, 30)] }],
  ["a was refused, but had an effect", { calls: [refused(appended, 70)], ann: annAfter(appended) }],
  [
    "not linearizable: deposit a",
    {
      calls: [{ ...appended, outcome: "unknown" }, refused(appended, 90)],
      reads: [{ account: "ann", invoked: 80, returned: 81, balance: 7, lines: 5 }],
      ann: annAfter(appended),
    },
  ],
  ["t was dismissed, but had an effect", { letters: [dismissal, { ...retry, invoked: 90, returned: 91 }] }],
  ["t has 0 outputs", { letters: [retry, { ...dismissal, kind: "transfer" }], bob: noCredit }],
  [
    "not linearizable: credit t",
    {
      letters: [retry, dismissal],
      reads: [{ account: "bob", invoked: 90, returned: 91, balance: 0, lines: 0 }],
    },
  ],
])("finds in maintenance: %s", (finding, more) => expect(findingsWith(more)).toContain(finding));

test("a restore may only undo the dismissals that were answered after its backup began", () => {
  const run = { ...soundRun(), letters: [dismissal] };
  expect(findingsIn({ ...run, ...historyBefore(run, 80) })).toBe("");
  expect(findingsIn({ ...run, ...historyBefore(run, 100) })).toContain("was dismissed");
});

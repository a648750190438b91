/**
 * Checks the bank of `handler.ts`. It sees only what callers and operators saw, and the final states.
 *
 * Each final statement claims an order of its account's commands. The checker computes what each caller must
 * have seen in that order, and then checks that the order agrees with real time.
 */
import type { Account, Command, Receipt } from "./handler.ts";

/** The times are any numbers that order all requests and answers. `account` is the name of a log. */
interface Request {
  readonly account: string;
  readonly invoked: number;
  readonly returned: number;
}

/** A call, a plain append or a correction. A retry is another call with the same command. */
export interface BankCall extends Request {
  readonly command: Command;
  /**
   * - `failed`: the command will never be applied.
   * - `refused`: the log does not have the command, but a later retry may store it.
   * - `stored`: an append was acknowledged.
   */
  readonly outcome: Receipt | "failed" | "refused" | "stored" | "unknown";
}

export interface BankRead extends Request {
  readonly balance: number;
  /** The length of the statement. */
  readonly lines: number;
}

/** An operator's request about the dead letter of a command. Unless acknowledged, it never `returned`. */
export interface LetterRequest extends Omit<Request, "account">, Pick<Command, "kind" | "id"> {
  readonly action: "retry" | "dismiss";
}

export interface BankHistory {
  readonly calls: BankCall[];
  readonly reads: BankRead[];
  readonly letters: LetterRequest[];
}

export const emptyHistory = (): BankHistory => ({ calls: [], reads: [], letters: [] });

/** What still binds a cluster that was restored from a backup. That backup began at `time`. */
export function historyBefore({ calls, reads, letters }: BankHistory, time: number): BankHistory {
  return {
    calls: calls.map((call) => (call.returned < time ? call : { ...call, outcome: "unknown" })),
    reads: reads.filter(({ returned }) => returned < time),
    letters: letters.map((one) => (one.returned < time ? one : { ...one, returned: Infinity })),
  };
}

/** A line of a statement, with its correct result and the interval in which it must have taken effect. */
interface Line extends Omit<Receipt, "nonce"> {
  readonly account: string;
  readonly kind: Command["kind"];
  /** For a credit or a release, this is its transfer or hold. */
  readonly command: Command;
  readonly timestamp: number;
  earliest: number;
  latest: number;
}

/** The calls with each id. */
type Calls = ReadonlyMap<string, readonly BankCall[]>;

const signs = { deposit: 1, credit: 1, release: 1, correction: 1, withdrawal: -1, transfer: -1, hold: -1 };

/**
 * Describes each broken promise. `finals` has every account, read after all outputs and timers have arrived.
 * No dead letter may be open by then.
 *
 * `skewMs` is how far the clocks of two nodes may differ. Holds are checked exactly, whatever the clocks do.
 */
export function* checkBank(
  history: BankHistory,
  finals: ReadonlyMap<string, Account>,
  skewMs: number,
): Generator<string> {
  const calls = Map.groupBy(history.calls, ({ command }) => command.id);
  const statements = new Map<string, readonly Line[]>();
  for (const [account, final] of finals) statements.set(account, yield* linesOf(account, final, calls));
  const lines = [...statements.values()].flat();
  const byId = Map.groupBy(lines, ({ command }) => command.id);
  let writtenOff = 0;
  for (const [id, tries] of calls) {
    const own = byId.get(id) ?? [];
    const letters = history.letters.filter((letter) => letter.id === id);
    yield* checkCalls(tries, own, letters);
    yield* checkRefusals(tries, own.find(isCalled));
    yield* checkDismissals(letters, own);
    writtenOff += yield* checkOutputs(own, letters, skewMs);
  }
  for (const read of history.reads) yield* checkRead(read, statements.get(read.account) ?? []);
  for (const statement of statements.values()) yield* checkRealTime(statement);
  yield* checkTotal(lines, finals, writtenOff);
}

function* linesOf(account: string, final: Account, calls: Calls): Generator<string, readonly Line[]> {
  const lines: Line[] = [];
  let balance = 0;
  for (const [kind, id, timestamp] of final.statement) {
    const tries = calls.get(id) ?? [];
    const command = tries[0]?.command;
    if (command === undefined) {
      yield `nobody sent ${kind} ${id} to ${account}`;
      continue;
    }
    const isAccepted = signs[kind] > 0 || command.amount <= balance;
    if (isAccepted) balance += signs[kind] * command.amount;
    const earliest = Math.min(...tries.map(({ invoked }) => invoked));
    lines.push({ account, kind, command, timestamp, isAccepted, balance, earliest, latest: Infinity });
  }
  // The computed balance is never negative. So neither is any balance that passes a comparison with it.
  if (final.balance !== balance) yield `${account} ends with ${final.balance} instead of ${balance}`;
  return lines;
}

const isCalled = ({ kind, command }: Line): boolean => kind === command.kind;

const mayBeDismissed = (letters: readonly LetterRequest[], kind: Command["kind"]): boolean =>
  letters.some((letter) => letter.action === "dismiss" && letter.kind === kind);

function* checkCalls(
  tries: readonly BankCall[],
  lines: readonly Line[],
  letters: readonly LetterRequest[],
): Generator<string> {
  const answers = new Set<string>();
  const [line, repeat] = lines.filter(isCalled);
  if (repeat !== undefined) yield `${repeat.kind} ${repeat.command.id} was applied twice`;
  for (const { account, command, outcome, returned } of tries) {
    if (outcome === "unknown" || outcome === "refused") continue;
    const name = `${command.kind} ${command.id}`;
    if (answers.add(JSON.stringify(outcome)).size > 1) yield `the retries of ${name} got ${[...answers]}`;
    if (outcome === "failed") {
      if (lines.length > 0) yield `${name} failed, but had an effect`;
    } else if (outcome === "stored") {
      const isExcused = line === undefined && mayBeDismissed(letters, command.kind);
      if (line?.account !== account && !isExcused) yield `${name} was stored, but is not in ${account}`;
    } else if (line?.account !== account) yield `${name} was answered, but is not in ${account}`;
    else if (outcome.isAccepted !== line.isAccepted || outcome.balance !== line.balance)
      yield `${name} got ${JSON.stringify(outcome)}, but left ${line.balance}`;
    else line.latest = Math.min(line.latest, returned);
  }
}

/** A caller who is told that a command is not stored may send it under a new id, and would then pay twice. */
function* checkRefusals(tries: readonly BankCall[], line: Line | undefined): Generator<string> {
  const others = tries.filter(({ outcome }) => outcome !== "refused");
  for (const { command, invoked } of tries.filter(({ outcome }) => outcome === "refused")) {
    const name = `${command.kind} ${command.id}`;
    if (others.some(({ outcome, returned }) => outcome !== "unknown" && returned < invoked))
      yield `${name} was answered, and later refused`;
    if (line === undefined) continue;
    if (others.length === 0) yield `${name} was refused, but had an effect`;
    line.earliest = Math.max(line.earliest, invoked);
  }
}

/** A dismissed command has no effect, unless a retry of its letter was faster. */
function* checkDismissals(letters: readonly LetterRequest[], lines: readonly Line[]): Generator<string> {
  for (const { action, kind, id, returned } of letters) {
    const line = lines.find((one) => one.kind === kind);
    if (action !== "dismiss" || returned === Infinity || line === undefined) continue;
    if (!letters.some((one) => one.action === "retry" && one.invoked < returned))
      yield `${kind} ${id} was dismissed, but had an effect`;
    line.latest = Math.min(line.latest, returned);
  }
}

/**
 * An accepted transfer has exactly one credit, and an accepted hold has exactly one release. Returns the
 * amount that an operator has written off by dismissing that output.
 */
function* checkOutputs(
  lines: readonly Line[],
  letters: readonly LetterRequest[],
  skewMs: number,
): Generator<string, number> {
  const cause = lines.find(isCalled);
  const outputs = lines.filter((line) => !isCalled(line));
  if (!cause?.isAccepted || !("delayMs" in cause.command)) {
    for (const { kind, command } of outputs) yield `${kind} ${command.id} has no cause`;
    return 0;
  }
  const { command } = cause;
  const name = `${command.kind} ${command.id}`;
  const [target, toleranceMs] = command.kind === "hold" ? [cause.account, 0] : [command.to, skewMs];
  if (outputs.length === 0 && mayBeDismissed(letters, command.kind === "hold" ? "release" : "credit"))
    return command.amount;
  if (outputs.length !== 1) yield `${name} has ${outputs.length} outputs`;
  for (const { account, timestamp } of outputs) {
    const earlyMs = cause.timestamp + command.delayMs - timestamp;
    if (account !== target) yield `${name} reached ${account}`;
    if (command.delayMs > 0 && earlyMs > toleranceMs) yield `the timer of ${name} fired ${earlyMs} ms early`;
  }
  return 0;
}

/** A read happens after the last line that it shows, and before the next one. */
function* checkRead(read: BankRead, statement: readonly Line[]): Generator<string> {
  const [last, next] = [statement[read.lines - 1], statement[read.lines]];
  if (read.lines > statement.length || read.balance !== (last?.balance ?? 0))
    yield `a read of ${read.account} saw ${read.balance} after ${read.lines} lines`;
  if (last !== undefined) last.latest = Math.min(last.latest, read.returned);
  if (next !== undefined) next.earliest = Math.max(next.earliest, read.invoked);
}

function* checkRealTime(statement: readonly Line[]): Generator<string> {
  let time = -Infinity;
  for (const { account, kind, command, earliest, latest } of statement) {
    time = Math.max(time, earliest);
    if (time > latest)
      yield `${account} is not linearizable: ${kind} ${command.id} came by ${latest}, and not before ${time}`;
  }
}

function* checkTotal(
  lines: readonly Line[],
  finals: ReadonlyMap<string, Account>,
  writtenOff: number,
): Generator<string> {
  const due = lines
    .filter(({ kind, isAccepted }) => isAccepted && ["deposit", "withdrawal", "correction"].includes(kind))
    .reduce((sum, { kind, command }) => sum + signs[kind] * command.amount, -writtenOff);
  const total = [...finals.values()].reduce((sum, { balance }) => sum + balance, 0);
  if (total !== due) yield `the bank has ${total} instead of ${due}`;
}

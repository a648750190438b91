/**
 * Checks the bank of `handler.ts`. It sees only what callers saw, and the final states.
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

/** A retry is another call with the same command. `failed` means that the handler gave up on the command. */
export interface BankCall extends Request {
  readonly command: Command;
  readonly outcome: Receipt | "failed" | "unknown";
}

export interface BankRead extends Request {
  readonly balance: number;
  /** The length of the statement. */
  readonly lines: number;
}

export interface BankHistory {
  readonly calls: BankCall[];
  readonly reads: BankRead[];
}

/** What still binds a cluster that was restored from a backup. That backup began at `time`. */
export function historyBefore({ calls, reads }: BankHistory, time: number): BankHistory {
  return {
    calls: calls.map((call) => (call.returned < time ? call : { ...call, outcome: "unknown" })),
    reads: reads.filter(({ returned }) => returned < time),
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

const signs = { deposit: 1, credit: 1, release: 1, withdrawal: -1, transfer: -1, hold: -1 } as const;

/**
 * Describes each broken promise. `finals` has every account, read after all outputs and timers have arrived.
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
  for (const [id, tries] of calls) {
    yield* checkCalls(tries, byId.get(id) ?? []);
    yield* checkOutputs(byId.get(id) ?? [], skewMs);
  }
  for (const read of history.reads) yield* checkRead(read, statements.get(read.account) ?? []);
  for (const statement of statements.values()) yield* checkRealTime(statement);
  yield* checkTotal(lines, finals);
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

function* checkCalls(tries: readonly BankCall[], lines: readonly Line[]): Generator<string> {
  const answers = new Set<string>();
  const [line, repeat] = lines.filter(isCalled);
  if (repeat !== undefined) yield `${repeat.kind} ${repeat.command.id} was applied twice`;
  for (const { account, command, outcome, returned } of tries) {
    if (outcome === "unknown") continue;
    const name = `${command.kind} ${command.id}`;
    if (answers.add(JSON.stringify(outcome)).size > 1) yield `the retries of ${name} got ${[...answers]}`;
    if (outcome === "failed") {
      if (lines.length > 0) yield `${name} failed, but had an effect`;
    } else if (line?.account !== account) yield `${name} was answered, but is not in ${account}`;
    else if (outcome.isAccepted !== line.isAccepted || outcome.balance !== line.balance)
      yield `${name} got ${JSON.stringify(outcome)}, but left ${line.balance}`;
    else line.latest = Math.min(line.latest, returned);
  }
}

/** An accepted transfer has exactly one credit, and an accepted hold has exactly one release. */
function* checkOutputs(lines: readonly Line[], skewMs: number): Generator<string> {
  const cause = lines.find(isCalled);
  const outputs = lines.filter((line) => !isCalled(line));
  if (!cause?.isAccepted || !("delayMs" in cause.command)) {
    for (const { kind, command } of outputs) yield `${kind} ${command.id} has no cause`;
    return;
  }
  const { command } = cause;
  const name = `${command.kind} ${command.id}`;
  const [target, toleranceMs] = command.kind === "hold" ? [cause.account, 0] : [command.to, skewMs];
  if (outputs.length !== 1) yield `${name} has ${outputs.length} outputs`;
  for (const { account, timestamp } of outputs) {
    const earlyMs = cause.timestamp + command.delayMs - timestamp;
    if (account !== target) yield `${name} reached ${account}`;
    if (command.delayMs > 0 && earlyMs > toleranceMs) yield `the timer of ${name} fired ${earlyMs} ms early`;
  }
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

function* checkTotal(lines: readonly Line[], finals: ReadonlyMap<string, Account>): Generator<string> {
  const due = lines
    .filter(({ kind, isAccepted }) => isAccepted && (kind === "deposit" || kind === "withdrawal"))
    .reduce((sum, { kind, command }) => sum + signs[kind] * command.amount, 0);
  const total = [...finals.values()].reduce((sum, { balance }) => sum + balance, 0);
  if (total !== due) yield `the bank has ${total} instead of ${due}`;
}

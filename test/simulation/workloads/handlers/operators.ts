import { isProblem, TimberlineError } from "../../../../src/client/errors.ts";
import type { ReplayCount } from "../../../../src/client/handler.ts";
import type { ClusterWorld } from "../../cluster/world.ts";
import type { Turn } from "../log/application.ts";
import { asProblem } from "../log/checker.ts";
import type { Operation, Selection } from "./journal.ts";
import type { Stage } from "./stage.ts";
import { openLetters } from "./stored.ts";

export type OperatorTurn = Pick<Turn, "world" | "client">;

/** Makes a request. Returns its result or its problem. */
export async function send<T>(
  world: ClusterWorld,
  kind: string,
  call: Promise<T>,
): Promise<T | TimberlineError> {
  const result = await call.catch(asProblem);
  const outcome = result instanceof TimberlineError ? result.problem.kind : "done";
  world.say(() => `operator: ${kind}: ${outcome}`);
  world.coverage.count(`handlers: ${kind}, ${outcome}`);
  return result;
}

/** Notes a request in the journal, and makes it. Returns null unless it was acknowledged. */
export async function operate<T>(
  { world }: Pick<Turn, "world">,
  { name, deployments, journal: { operations } }: Stage,
  request: Omit<Operation, "beganAt" | "isAcknowledged">,
  call: () => Promise<T>,
): Promise<T | null> {
  const operation: Operation = { ...request, beganAt: world.scheduler.now, isAcknowledged: false };
  operations.push(operation);
  world.say(() => `operator: ${name} ${JSON.stringify(request)}`);
  const result = await send(world, request.kind, call());
  // A replay that was refused because of another one must not repeat anything.
  if (isProblem(result, "conflict")) operations.splice(operations.indexOf(operation), 1);
  if (result instanceof TimberlineError) return null;
  operation.isAcknowledged = true;
  operation.patterns = deployments?.patternsOf(name, operation.beganAt) ?? [];
  return result;
}

/**
 * Usually selects one open dead letter, and sometimes all those of its log or of every log. Returns null if
 * none is open.
 */
function drawLetters({ world: { random } }: OperatorTurn, { name, journal }: Stage): Selection | null {
  const letters = openLetters(journal.oracle, name);
  if (letters.length === 0) return null;
  const { log, seq } = random.pick(letters);
  return random.chance(0.7) ? { log, seq } : random.pick([{ log }, {}]);
}

/**
 * Replays all logs or one, and returns what the dry run said. It never starts after a record whose outputs
 * are stored, because that could skip records.
 */
export async function replay(turn: OperatorTurn, stage: Stage): Promise<ReplayCount | null> {
  const { random } = turn.world;
  const { name, targets, journal } = stage;
  const outputs = targets.flatMap((target) => journal.oracle.find(target)?.records ?? []);
  const handled = journal.origins.get(random.pick(outputs));
  if (handled === undefined) return null;
  const { log, seq } = handled;
  const options = { ...random.pick([{}, { log }, { log, from: seq }]), emit: random.chance(0.3) };
  return operate(turn, stage, { kind: "replay", ...options }, () =>
    turn.client.handler(name).replay(options),
  );
}

/** Everything that an operator can do to a handler in the code. */
export const operators: Readonly<Record<string, (turn: OperatorTurn, stage: Stage) => Promise<unknown>>> = {
  async pauses({ world, client }, { name }) {
    await send(world, "pause", client.handler(name).pause());
    await world.sleep(world.random.float() * 3_000);
    await send(world, "resume", client.handler(name).resume());
  },

  async replays(turn, stage) {
    const { world } = turn;
    await replay(turn, stage);
    if (world.random.chance(0.5)) await replay(turn, stage);
    if (!world.healed) await world.sleep(world.random.float() * 3_000);
  },

  async retries(turn, stage) {
    const letters = drawLetters(turn, stage);
    if (letters === null) return;
    const retry = () => turn.client.handler(stage.name).retryDeadLetters(letters);
    await operate(turn, stage, { kind: "retry", ...letters }, retry);
  },

  async dismissals(turn, stage) {
    const letters = drawLetters(turn, stage);
    if (letters === null) return;
    const dismiss = () => turn.client.handler(stage.name).dismissDeadLetters(letters);
    await operate(turn, stage, { kind: "dismiss", ...letters }, dismiss);
  },
};

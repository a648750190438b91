import { TimberlineError } from "../../../../src/client/errors.ts";
import type { Turn } from "../application.ts";
import { asProblem } from "../checker.ts";
import type { Operation, Selection } from "./journal.ts";
import type { Stage } from "./stage.ts";
import { openLetters } from "./stored.ts";

/** Makes a request. Returns whether it was acknowledged. */
async function send({ world }: Pick<Turn, "world">, kind: string, call: Promise<unknown>): Promise<boolean> {
  const result = await call.catch(asProblem);
  const outcome = result instanceof TimberlineError ? result.problem.kind : "done";
  world.say(() => `operator: ${kind}: ${outcome}`);
  world.coverage.count(`handlers: ${kind}, ${outcome}`);
  return outcome === "done";
}

/** Notes a request in the journal, and makes it. */
export async function operate(
  turn: Pick<Turn, "world">,
  { name, journal }: Stage,
  request: Omit<Operation, "beganAt" | "isAcknowledged">,
  call: () => Promise<unknown>,
): Promise<boolean> {
  const operation = { ...request, beganAt: turn.world.scheduler.now, isAcknowledged: false };
  journal.operations.push(operation);
  turn.world.say(() => `operator: ${name} ${JSON.stringify(request)}`);
  operation.isAcknowledged = await send(turn, request.kind, call());
  return operation.isAcknowledged;
}

/**
 * Usually selects one open dead letter, and sometimes all those of its log or of every log. Returns null if
 * none is open.
 */
function drawLetters({ world: { random }, oracle }: Turn, { name }: Stage): Selection | null {
  const letters = openLetters(oracle, name);
  if (letters.length === 0) return null;
  const { log, seq } = random.pick(letters);
  return random.chance(0.7) ? { log, seq } : random.pick([{ log }, {}]);
}

/** The position of a record whose outputs are stored. A replay from a later one would skip records. */
function drawHandled({ world, oracle }: Turn, { targets, journal }: Stage) {
  const outputs = targets.flatMap((target) => oracle.find(target)?.records ?? []);
  return journal.origins.get(world.random.pick(outputs));
}

/** Everything that an operator can do to a handler in the code. */
export const operators: Readonly<Record<string, (turn: Turn, stage: Stage) => Promise<unknown>>> = {
  async pauses(turn, { name }) {
    const { world, client } = turn;
    await send(turn, "pause", client.handler(name).pause());
    await world.sleep(world.random.float() * 3_000);
    await send(turn, "resume", client.handler(name).resume());
  },

  async replays(turn, stage) {
    const { world, client } = turn;
    const handled = drawHandled(turn, stage);
    if (handled === undefined) return;
    const { log, seq } = handled;
    const options = {
      ...world.random.pick([{}, { log }, { log, from: seq }]),
      emit: world.random.chance(0.2),
    };
    await operate(turn, stage, { kind: "replay", ...options }, () =>
      client.handler(stage.name).replay(options),
    );
    await world.sleep(world.random.float() * 5_000);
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

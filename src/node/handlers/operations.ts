/**
 * Serves an operator's requests about a handler, such as a pause, a replay or a redrive (a retry of dead
 * letters).
 *
 * A replay or a redrive is only recorded here, and the log's next turn carries it out. If a replay moved the
 * position directly, a call that was in flight would overwrite it with its own result.
 */
import type { Declaration } from "../../core/handlers/invocation.ts";
import { literalPrefix } from "../../core/handlers/pattern.ts";
import { type HandlerSource, handles, positioned, positionOf } from "../../core/handlers/plan.ts";
import { restoredControl } from "../../core/handlers/restore.ts";
import { type Control, keys, logOfLetter } from "../../core/handlers/state.ts";
import type {
  HandlerAnswer,
  HandlerOperation,
  HandlerRefusal,
  HandlerRequest,
  HandlerResults,
} from "../../protocol/transport/handlers.ts";
import type { HandlerDeps, HandlerStore } from "./store.ts";

/** The most logs or keys that one operation covers. The node can do nothing else in the meantime. */
const PAGE_MAX = 500;

/** The most pending redrives in one cursor. They must fit into its entry together with an outbox. */
const REDRIVES_MAX = 256;

type Operation<Kind> = HandlerOperation & { readonly kind: Kind };

/** An answer, or null if the leader did not accept all entries. The request can then be sent again. */
type Served = HandlerAnswer | null;

interface Target {
  readonly deps: Pick<HandlerDeps, "host" | "logs" | "storage" | "raft">;
  readonly store: HandlerStore;
  readonly handler: Declaration;
}

const result = (given: HandlerResults[keyof HandlerResults]): Served => ({ kind: "handler", result: given });
const refused = (reason: HandlerRefusal): Served => ({ kind: "handler-refused", reason });
const written = (isWritten: boolean): Served => (isWritten ? result(null) : null);

/** Decides a request as of the leader's last entry. The caller must not answer before that is committed. */
export function operate(deps: Target["deps"], store: HandlerStore, request: HandlerRequest): Served {
  const { handler: name, operation } = request;
  const handler = deps.host.handlers.declarations.find((declared) => declared.name === name);
  if (handler !== undefined && !store.register(handler)) return null;
  if (operation.kind === "delete") return handler ? refused("handler-in-use") : deleteSome(store, name);
  const control = store.control(name)?.value;
  if (operation.kind === "restore") {
    const restored = restoredControl(control, operation.control);
    return written(restored === null || store.write(keys.control(name), restored));
  }
  if (control === undefined) return refused("handler-not-found");
  // `at` orders operators' changes. Without this check, a delayed pause could undo a later resume.
  if ("at" in operation && operation.at < control.changedAt) return refused("overtaken");
  const change = (fields: Partial<Control>) => store.write(keys.control(name), { ...control, ...fields });

  switch (operation.kind) {
    case "describe":
      return result({ changedAt: control.changedAt, isDeclared: handler !== undefined });
    case "pause":
      return written(change({ isPaused: true, changedAt: operation.at }));
    case "resume":
      return written(change({ isPaused: false, resumedAt: operation.at, changedAt: operation.at }));
    case "letters":
      return result(listLetters(store, name, operation));
    case "dismiss":
      return written(operation.ids.every((id) => dismiss(store, name, id)));
    default:
      return handler ? rerun({ deps, store, handler }, operation, change) : refused("handler-not-found");
  }
}

/** Serves the operations that need the handler to be declared in the deployed code. */
function rerun(
  target: Target,
  operation: Operation<"count" | "replay" | "redrive">,
  change: (fields: Partial<Control>) => boolean,
): Served {
  if (operation.kind === "count") return result(countReplay(target, operation));
  if (operation.kind === "redrive") return redrive(target, operation.ids);
  const { log, at, from, emits } = operation;
  const replay = { at, from, emits };
  if (log === null) return written(change({ replay, changedAt: at }));
  const { store, handler } = target;
  const source = sourceOf(target, log);
  const cursor = store.cursor(handler.name, log).value;
  if (source === null || cursor.replayedAt >= at) return result(null);
  const next = { ...cursor, replay: { ...replay, log: source.incarnation.id } };
  return written(change({ changedAt: at }) && store.write(keys.cursor(handler.name, log), next));
}

/** Returns null unless the log exists in this shard and matches the handler's pattern. */
function sourceOf({ deps, store, handler }: Target, log: string): HandlerSource | null {
  const source = handles(handler, log) && store.owns(log) ? store.source(handler, log, deps.logs) : null;
  return source?.incarnation.deleted ? null : source;
}

function countReplay(target: Target, { log, from, after }: Operation<"count">): HandlerResults["count"] {
  const { deps, store, handler } = target;
  const range = { prefix: literalPrefix(handler.pattern), after, limit: PAGE_MAX };
  const names = log === null ? deps.storage.names({ ...range, upTo: deps.raft.state.lastIndex }) : [log];
  const sources = names.flatMap((name) => sourceOf(target, name) ?? []);
  let records = 0;
  for (const source of sources) {
    const { position } = positioned(store.cursor(handler.name, source.incarnation.name).value, source);
    records += Math.max(0, position - positionOf(from, source));
  }
  return { logs: sources.length, records, next: names[PAGE_MAX - 1] ?? null };
}

function listLetters(store: HandlerStore, handler: string, { prefix, after, limit }: Operation<"letters">) {
  const ids = store.letterIds(handler, prefix, limit, after);
  const own = ids.filter((id) => store.owns(logOfLetter(id)));
  return { letters: own.flatMap((id) => store.letter(handler, id) ?? []), next: ids[limit - 1] ?? null };
}

function redrive({ store, handler }: Target, ids: readonly string[]): Served {
  const byLog = [...Map.groupBy(ids, logOfLetter)];
  if (byLog.some(([log]) => store.cursor(handler.name, log).value.redrives.length >= REDRIVES_MAX))
    return refused("too-many-redrives");
  const isWritten = byLog.every(([log, [first = "", ...rest]]) => {
    // `after` is exclusive. The first id without its last character sorts just before that id.
    const range = { after: first.slice(0, -1), last: rest.at(-1) ?? first };
    const cursor = store.cursor(handler.name, log).value;
    const isRequested = cursor.redrives.some(({ after, last }) => after <= range.after && range.last <= last);
    if (isRequested || !store.owns(log)) return true;
    return store.write(keys.cursor(handler.name, log), { ...cursor, redrives: [...cursor.redrives, range] });
  });
  return written(isWritten);
}

/**
 * Closes a dead letter, after removing it from the outbox that opened it. Suppose that this outbox is still
 * waiting for another shard, and the leader changes. The next leader delivers the whole outbox again, which
 * would reopen the letter.
 */
function dismiss(store: HandlerStore, handler: string, id: string): boolean {
  const log = logOfLetter(id);
  const cursor = store.cursor(handler, log).value;
  const { outbox } = cursor;
  if (outbox?.letters.some(([other, letter]) => other === id && letter !== null)) {
    const letters = outbox.letters.filter(([other]) => other !== id);
    if (!store.write(keys.cursor(handler, log), { ...cursor, outbox: { ...outbox, letters } })) return false;
  }
  return store.writeLetter(handler, id, null);
}

/** Deletes some of a handler's keys. The control goes last, so a half-deleted handler is still listed. */
function deleteSome(store: HandlerStore, name: string): Served {
  const exists = (key: string): boolean => store.read(key) !== null;
  const left = [
    ...[keys.checkpoint(name)].filter(exists),
    ...store.keys(keys.letter(name, ""), PAGE_MAX),
    ...store.keys(keys.cursor(name, ""), PAGE_MAX),
    ...[keys.control(name)].filter(exists),
  ];
  store.forgetLetterCounts();
  const isWritten = left.slice(0, PAGE_MAX).every((key) => store.write(key, null));
  return isWritten ? result({ isDone: left.length <= PAGE_MAX }) : null;
}

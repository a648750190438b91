import { decodeId, encodeIdAt } from "../../client/log-definition.ts";
import { NonRetryableError } from "./errors.ts";

/**
 * The parameter in one part of a log's name. Throws a `NonRetryableError` if `of` never writes such a part.
 *
 * Suppose that someone creates `lots/2027:vase` by its plain name. With "2027:vase" as the parameter,
 * `lots.of(params)` would be `lots/2027:3Avase`, and the winner's payment would go to that other log.
 */
export function logNameParam(log: string, at: number): string {
  const part = log.split("/")[at] ?? "";
  const id = decodeId(part, at);
  if (id !== null) return id;
  throw new NonRetryableError(
    `${log} is not in the handler's family of logs, because of() writes "${part}" as ` +
      `${encodeIdAt(part, at)}. Use that name, or give the handler a pattern with * instead of a family.`,
  );
}

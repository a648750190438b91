import { idsOfPart, recognizeId, SPELLING_STEP } from "../../client/id-spelling.ts";
import { type LogFamily, parseParamName } from "../../client/log-definition.ts";
import { NonRetryableError, SpellingError } from "./errors.ts";

/** Converts between ids and the names of a family's logs. Only the family's `of` knows its spelling. */
export interface FamilyNames {
  /**
   * The parameters for which `of` gives this name. Throws a `SpellingError` if only another spelling has such
   * parameters, and a `NonRetryableError` if none has.
   *
   * Suppose that someone creates `lots/2027:vase` by its plain name. With "2027:vase" as the parameter,
   * `lots.of(params)` would be `lots/2027:3Avase`, and the winner's payment would go to that other log.
   *
   * Nor may the function run for both `coupons/a@b` and `coupons/a:40b`. Each log has its own state, so the
   * coupon could be used twice. But such a log may only lack a deployment with `withSpelling`, so it waits.
   */
  paramsOf(log: string): Record<string, string>;
  /** An id as the family's last parameter. */
  encodeId(id: string): string;
}

export function familyNamesOf(family: LogFamily): FamilyNames {
  const params = family.pattern.split("/").flatMap((part, at) => {
    const param = parseParamName(part);
    return param === undefined ? [] : [{ param, at }];
  });
  const partOf = (id: string, at: number): string =>
    family.of(Object.fromEntries(params.map(({ param }) => [param, id]))).name.split("/")[at] ?? "";

  const idIn = (log: string, at: number): string => {
    const part = log.split("/")[at] ?? "";
    const id = idsOfPart(part, at).find((candidate) => partOf(candidate, at) === part);
    if (id !== undefined) return id;
    const other = recognizeId(part, at);
    if (other !== null)
      throw new SpellingError(
        `${log} has an id in the spelling "${other.spelling}", but the handler's family writes it as ` +
          `${partOf(other.id, at)}. The records wait until the two agree. ${SPELLING_STEP} ` +
          "If the name was made by hand, give the handler a pattern with * instead of a family.",
      );
    throw new NonRetryableError(
      `${log} is not in the handler's family of logs, because of() writes "${part}" as ` +
        `${partOf(part, at)}. Use that name, or give the handler a pattern with * instead of a family.`,
    );
  };
  return {
    paramsOf: (log) => Object.fromEntries(params.map(({ param, at }) => [param, idIn(log, at)])),
    encodeId: (id) => partOf(id, params.at(-1)?.at ?? 0),
  };
}

// An application is upgraded first, and gets `withSpelling` only with a later deployment.

import { expect, test } from "vitest";
import { z } from "zod";
import { withSpelling } from "../../../../src/client/index.ts";
import { defineHandler, type HandlerDefinition } from "../../../../src/handlers/runner/definition.ts";
import { Ledger, returned } from "../../../support/handlers/leader/ledger.ts";
import { differingIds, releasedEncodeId } from "../../../support/id-spellings.ts";

/** Sums up the numbers of each user, and emits each sum to another log of that user. */
function summing({ defineLog }: ReturnType<typeof withSpelling>): HandlerDefinition {
  const sums = defineLog("sums/:id", z.tuple([z.string(), z.int()]));
  const run: HandlerDefinition["run"] = (record, { state, params: { id = "" }, emit }) => {
    const own = state as { sum: number };
    own.sum += (record as { json: number }).json;
    emit(sums.of({ id }), { json: [id, own.sum] });
    return own.sum;
  };
  const options = { logs: defineLog("in/:id", z.int()), state: { sum: 0 }, maxRetries: 0 };
  return defineHandler("bill", options, { form: "record", run });
}

test.each(["colon", "tilde"] as const)(
  "records under %s wait for the step, and none is lost",
  async (spelling) => {
    const app = new Ledger();
    const spell = releasedEncodeId[spelling];
    await app.deployAll([summing(withSpelling(spelling))]);
    for (const id of differingIds) app.append(`in/${spell(id)}`, 1);
    await app.untilIdle();

    await app.deployAll([summing(withSpelling("default"))]);
    for (const id of differingIds) app.append(`in/${spell(id)}`, 2, 4);
    await app.pass(10_000);
    expect(app.status()).toMatchObject({ failingLogs: differingIds.length });
    for (const id of differingIds) expect(app.read(`sums/${releasedEncodeId.default(id)}`)).toEqual([]);

    app.reload([summing(withSpelling(spelling))]);
    await app.untilIdle();
    for (const id of differingIds) {
      expect(await app.call(8, "call", `in/${spell(id)}`)).toMatchObject(returned(15));
      expect(app.read(`sums/${spell(id)}`)).toEqual([1, 3, 7, 15].map((sum) => [id, sum]));
    }
    expect(app.letters()).toEqual([]);
  },
);

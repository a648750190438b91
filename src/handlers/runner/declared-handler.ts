import { ArgumentError, anObject, checkedValue } from "../../client/arguments.ts";
import type { DeclaredHandler } from "../../client/calls.ts";
import type { Timberline } from "../../client/timberline.ts";
import { whyNotCall } from "../isolate/running-handler.ts";
import type { HandlerOptions } from "./definition.ts";

/** The object that `handle` returns. It sends its requests through `client`. */
export function createDeclaredHandler<In, State, Result, Param extends string, Call, Visible>(
  client: Timberline,
  name: string,
  logs: HandlerOptions["logs"],
): DeclaredHandler<In, State, Result, Param, Call, Visible> {
  const handler = client.handler<DeclaredHandler<In, State, Result>>(name);
  return {
    name,
    async call(target, record, options) {
      const log = nameOf(target, logs);
      // The route checks this too, but only after an `await`, which is too late in some Workers.
      const refusal = whyNotCall();
      if (refusal !== null) throw new ArgumentError(refusal);
      return handler.call(log, record, options);
    },
    state: async (target, options) => handler.state(nameOf(target, logs), options),
  };
}

function nameOf(target: Parameters<DeclaredHandler["state"]>[0], logs: HandlerOptions["logs"]): string {
  if (typeof target === "string") return target;
  checkedValue("A log's parameters", target, anObject);
  if (typeof logs !== "string") return "of" in logs ? logs.of(target).name : logs.name;
  if (logs.includes("*")) throw new ArgumentError(`"${logs}" has no named parameters. Pass a log's name.`);
  return logs;
}

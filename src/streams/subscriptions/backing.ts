import type { OutcomeOf } from "../../log/outcome.ts";
import type { Command } from "../../log/types.ts";
import { type Api, ask, newest, type Visit } from "../../routing/visit.ts";
import type { Call } from "../../routing/world.ts";
import type { ResultOf } from "../../transport/answers.ts";
import type { Carried, Query } from "../../transport/protocol.ts";

/** One cluster, for its subscriptions. Both methods throw the problems of `Router`. */
export interface Backing {
  /** `carried` names the tenant whose share and limits the command keeps to. */
  command<C extends Command>(command: C, carried?: Carried): Promise<OutcomeOf<C>>;
  /** Reads all that was acknowledged before. */
  query<Q extends Query>(query: Q): Promise<ResultOf<Q>>;
}

/** The cluster with this name. `begin` begins the call of each request. */
export function backingOf(api: Api, name: string, begin: () => Call): Backing {
  const visit = async (): Promise<Visit> => {
    const call = begin();
    return { api, call, cluster: await api.directory.resolve(call, name) };
  };
  return {
    async command<C extends Command>(command: C, carried?: Carried) {
      const { call, cluster } = await visit();
      return api.router.command({ ...call, ...(carried && { carried }) }, cluster, command);
    },
    async query<Q extends Query>(query: Q) {
      return (await ask(await visit(), query, newest)).result;
    },
  };
}

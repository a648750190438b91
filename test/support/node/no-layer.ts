import type { Layer } from "../../../src/node/layer/layer.ts";
import type { LayerApi } from "../../../src/worker/api/layer-api.ts";

export function unexpected(): never {
  throw new Error("a node without a layer has done work for one");
}

/** Leaves the log alone: it forbids nothing, adds nothing, and takes no requests. */
export const noLayer: Layer = {
  isActive: false,
  keys: { payerOf: () => null, indexChanges: () => [] },
  states: { allows: () => false, deployment: unexpected, read: unexpected },
  storedDelay: unexpected,
  beginTerm: ({ propose }) => ({
    run: unexpected,
    tick: unexpected,
    renewSubrequests: () => {},
    afterCycle: () => {},
    dueAt: Infinity,
    isBusy: false,
    hasNewCode: false,
    hasOpenRpcs: false,
    prepareSleep: unexpected,
    sleep: () => ({}),
    end: () => {},

    refusalOf: () => null,
    permittedTrim: (_, before) => before,
    recordVersion: unexpected,
    propose,

    serve: unexpected,
    watch: unexpected,
    acceptsCall: unexpected,
    awaitResult: unexpected,
    removeCopies: () => ({ keptOutputs: 0, next: null }),
    raiseFences: () => true,
    restore: unexpected,
    status: () => null,
  }),
};

/** The same in the Worker. */
export const noLayerApi: LayerApi = {
  routes: [],
  status: { fields: {}, factsOf: () => ({}), metricsOf: () => "" },
  restore: { checkStep: unexpected, restoreShared: unexpected },
};

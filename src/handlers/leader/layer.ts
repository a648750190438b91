import type { Layer } from "../../node/layer/layer.ts";
import { layerKeys } from "../map/map-keys.ts";
import { handlerKeys } from "../rules/keys.ts";
import { CommittedStates } from "./committed-states.ts";
import { Handlers } from "./handlers.ts";
import type { HandlerHost } from "./host.ts";
import { readHandlerHints } from "./sleep-hints.ts";

/** Handlers as the layer of a node. */
export function handlerLayer(app: HandlerHost): Layer {
  return {
    get isActive() {
      return app.declarations.length > 0;
    },
    keys: layerKeys,
    states: new CommittedStates(app),
    beginTerm: (term, hints) => new Handlers(term, app, readHandlerHints(hints)),
    storedDelay: (logs) => handlerKeys.due().get(logs)?.value ?? null,
  };
}

// What handlers add to the Worker's API. Every Worker loads this file, so all but calls load lazily.

import type { LayerApi } from "../../worker/api/layer-api.ts";
import { routesIn } from "../../worker/http/lazy-app.ts";
import { callHandler } from "./calls.ts";

const HANDLER = "/v1/handlers/{handler}";

/** The routes, in the order of the OpenAPI document. */
const routes = [
  routesIn(() => import("./status.ts"), "handlers", {
    listHandlers: "get /v1/handlers",
    getHandler: `get ${HANDLER}`,
  }),
  routesIn(async () => ({ callHandler }), "handlers", {
    callHandler: `post ${HANDLER}/logs/{log}/calls`,
  }),
  routesIn(() => import("./states.ts"), "handlers", {
    getHandlerState: `get ${HANDLER}/logs/{log}/state`,
    listStates: `get ${HANDLER}/states`,
    setHandlerState: `put ${HANDLER}/logs/{log}/state`,
  }),
  routesIn(() => import("./activity.ts"), "handlers", {
    getHandlerActivity: "get /v1/handlers-activity",
  }),
  routesIn(() => import("./idle.ts"), "handlers", { handlersIdle: "get /v1/handlers-idle" }),
  routesIn(() => import("./control.ts"), "handlers", {
    pauseHandler: `post ${HANDLER}/pause`,
    resumeHandler: `post ${HANDLER}/resume`,
    countReplay: `get ${HANDLER}/replay`,
    replayHandler: `post ${HANDLER}/replay`,
    deleteHandler: `delete ${HANDLER}`,
  }),
  routesIn(() => import("./dead-letters.ts"), "handlers", {
    listDeadLetters: `get ${HANDLER}/dead-letters`,
    retryDeadLetters: `post ${HANDLER}/dead-letters/retry`,
    dismissDeadLetters: `post ${HANDLER}/dead-letters/dismiss`,
  }),
  routesIn(() => import("./timers.ts"), "handlers", {
    listTimers: `get ${HANDLER}/timers`,
    fireTimers: `post ${HANDLER}/timers/fire`,
  }),
];

export const handlerApi: LayerApi = {
  routes,
  status: async () => (await import("./cluster-status.ts")).handlerStatus,
  restore: () => import("./restore.ts"),
};

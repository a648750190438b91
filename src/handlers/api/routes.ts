// What handlers add to the Worker's API.

import type { LayerApi } from "../../worker/api/layer-api.ts";
import { moduleRoutes } from "../../worker/http/api-app.ts";
import * as activity from "./activity.ts";
import { callHandler } from "./calls.ts";
import { handlerStatus } from "./cluster-status.ts";
import * as control from "./control.ts";
import * as deadLetters from "./dead-letters.ts";
import * as idle from "./idle.ts";
import * as restore from "./restore.ts";
import * as states from "./states.ts";
import * as status from "./status.ts";
import * as timers from "./timers.ts";

const HANDLER = "/v1/handlers/{handler}";

/** The routes, in the order of the OpenAPI document. */
const routes = [
  moduleRoutes(status, "handlers", {
    listHandlers: "get /v1/handlers",
    getHandler: `get ${HANDLER}`,
  }),
  moduleRoutes({ callHandler }, "handlers", {
    callHandler: `post ${HANDLER}/logs/{log}/calls`,
  }),
  moduleRoutes(states, "handlers", {
    getHandlerState: `get ${HANDLER}/logs/{log}/state`,
    listStates: `get ${HANDLER}/states`,
    setHandlerState: `put ${HANDLER}/logs/{log}/state`,
  }),
  moduleRoutes(activity, "handlers", {
    getHandlerActivity: "get /v1/handlers-activity",
  }),
  moduleRoutes(idle, "handlers", { handlersIdle: "get /v1/handlers-idle" }),
  moduleRoutes(control, "handlers", {
    pauseHandler: `post ${HANDLER}/pause`,
    resumeHandler: `post ${HANDLER}/resume`,
    countReplay: `get ${HANDLER}/replay`,
    replayHandler: `post ${HANDLER}/replay`,
    deleteHandler: `delete ${HANDLER}`,
  }),
  moduleRoutes(deadLetters, "handlers", {
    listDeadLetters: `get ${HANDLER}/dead-letters`,
    retryDeadLetters: `post ${HANDLER}/dead-letters/retry`,
    dismissDeadLetters: `post ${HANDLER}/dead-letters/dismiss`,
  }),
  moduleRoutes(timers, "handlers", {
    listTimers: `get ${HANDLER}/timers`,
    fireTimers: `post ${HANDLER}/timers/fire`,
  }),
];

export const handlerApi: LayerApi = { routes, status: handlerStatus, restore };

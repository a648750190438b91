// The Worker and all objects of a local process share this module, and its clock. `new Date()` is not
// shifted: nothing of ours uses it.
const runtimeNow = Date.now;
let aheadMs = 0;
Date.now = () => {
  const now = runtimeNow();
  reportLag(now);
  return now + aheadMs;
};

/** Lags are rounded up to this, so that a run logs only a few. */
const LAG_STEP_MS = 100;
let lagMsMax = 0;

/** The strict runtime holds an object's clock at its next timer. This tells `Scene` the largest lag. */
function reportLag(now: number): void {
  const machineTime = new Date();
  const lagMs = machineTime.getTime() - now;
  if (lagMs <= lagMsMax) return;
  lagMsMax = Math.ceil(lagMs / LAG_STEP_MS) * LAG_STEP_MS;
  console.warn(`a clock lags by ${lagMsMax} ms`);
}

/** Sets how far this clock is ahead of that of the machine, in milliseconds. */
export function setClock(ms: number): void {
  aheadMs = ms;
}

let isFiringByThisClock = false;

/**
 * The runtime fires alarms by the clock of the machine. After this, all storages of the process take and give
 * times of this clock.
 */
export function fireByThisClock(storage: DurableObjectStorage): void {
  if (isFiringByThisClock) return;
  isFiringByThisClock = true;
  const methods = Object.getPrototypeOf(storage);
  const { setAlarm, getAlarm } = methods as DurableObjectStorage;
  methods.setAlarm = function (this: DurableObjectStorage, at: number) {
    return setAlarm.call(this, at - aheadMs);
  };
  methods.getAlarm = async function (this: DurableObjectStorage) {
    const at = await getAlarm.call(this);
    return at === null ? null : at + aheadMs;
  };
}

// The Worker and all objects of a local process share this module, and its clock. `new Date()` is not
// shifted: nothing of ours uses it.
const machineNow = Date.now;
let aheadMs = 0;
Date.now = () => machineNow() + aheadMs;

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

declare namespace Cloudflare {
  type WorkerEnv = import("../../../src/protocol/platform/env.ts").Env;

  interface GlobalProps {
    mainModule: typeof import("./worker.ts");
  }

  interface Env extends WorkerEnv {
    readonly IS_NIGHTLY: boolean;
    readonly FRAGILE: DurableObjectNamespace;
    readonly HASTY: DurableObjectNamespace;
    readonly DROWSY: DurableObjectNamespace;
    readonly BARE: DurableObjectNamespace<import("./worker.ts").BareObject>;
  }
}

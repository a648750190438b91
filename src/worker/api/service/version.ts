import manifest from "../../../../package.json" with { type: "json" };

/** The package's version. The build replaces this module with its value, so users' tools load no JSON. */
export const VERSION: string = manifest.version;

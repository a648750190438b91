/**
 * With `node --import`: a program has the client as it is here, although it imports that from the package.
 */
import { registerHooks } from "node:module";

registerHooks({
  resolve: (specifier, context, next) =>
    next(
      specifier === "timberline/client"
        ? new URL("../../../src/client/index.ts", import.meta.url).href
        : specifier,
      context,
    ),
});

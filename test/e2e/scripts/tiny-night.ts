/** `npm run nightly` with steps that take a moment. */
import { runNight } from "../../../scripts/nightly.ts";

const node = (code: string): string => `"${process.execPath}" -p "${code}"`;
const variables = "process.env.NIGHTLY, process.env.PROPERTY_SEED";

await runNight((seed) => [
  { name: "broken", command: node("process.exit(3)") },
  { name: "tests", command: node(`['tests got', ${variables}].join()`), isTest: true },
  { name: "search", command: node(`['search got', ${seed}, ${variables}].join()`) },
]);

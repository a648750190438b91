import "./audit.ts";
import "./checkout.ts";
import "./ledger.ts";
import "./totals.ts";

export { default, TimberlineNode, TimberlineRunner } from "timberline";

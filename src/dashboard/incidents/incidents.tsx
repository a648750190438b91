import { useEffect } from "preact/hooks";

/** `docs/guides/incidents.md` as HTML. `scripts/build-dashboard.ts` inlines it. */
declare const INCIDENTS: string;

/** The incident guide that matches the deployed version. `rest` is the section to scroll to. */
export function Incidents({ rest }: { readonly rest: string }) {
  useEffect(() => document.getElementById(rest)?.scrollIntoView(), [rest]);
  return <article class="stack guide" dangerouslySetInnerHTML={{ __html: INCIDENTS }} />;
}

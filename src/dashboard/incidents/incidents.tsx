import { useEffect } from "preact/hooks";

/** `docs/guides/incidents.md` as HTML. `scripts/build-dashboard.ts` puts it in here. */
declare const INCIDENTS: string;

/** The guide for incidents, in the version of the API. `rest` is the chapter to begin with. */
export function Incidents({ rest }: { readonly rest: string }) {
  useEffect(() => document.getElementById(rest)?.scrollIntoView(), [rest]);
  return <article class="stack guide" dangerouslySetInnerHTML={{ __html: INCIDENTS }} />;
}

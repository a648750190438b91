import type { ComponentChildren } from "preact";
import { logHref, useSession } from "../session.ts";

/** A name that wraps between its parts on a narrow screen. */
const wrapped = (name: string) =>
  name.split(/(?<=[/._~:-])/).map((part, at) => [at > 0 && <wbr key={at} />, part]);

/** A link to a log or a folder. Its text leaves out the folder `within`. */
export function LogLink({ to: name, within = "" }: { readonly to: string; readonly within?: string }) {
  return <a href={logHref(name)}>{wrapped(name.slice(within.length))}</a>;
}

/** The name of a log or a folder, with links to the folders above it that the token may list. */
export function Title({ name, children }: { readonly name: string; readonly children?: ComponentChildren }) {
  const { prefix } = useSession();
  const parts = name.split("/").filter((part) => part !== "");
  const crumbs = ["Logs", ...parts].map((part, at) => {
    if (at === parts.length) return wrapped(part);
    const folder = [...parts.slice(0, at), ""].join("/");
    return (
      <span key={folder}>
        <a href={logHref(folder.startsWith(prefix) ? folder : "")}>{wrapped(part)}</a> /{" "}
      </span>
    );
  });
  return (
    <div class="row title">
      <h1 class="grow">{crumbs}</h1>
      {children}
    </div>
  );
}

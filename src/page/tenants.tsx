import { useState } from "preact/hooks";
import type { Cluster, Limits, Tenant } from "../client/cluster.ts";
import { tenantColumns, tenantName } from "../wording/settings.ts";
import { useAnswer } from "./hooks.ts";
import { useAllows, usePrefix, useTimberline } from "./session.ts";
import { type Change, ChangeButton, Failure } from "./widgets.tsx";

/** The most rows of the table. Any other tenant can be looked up. */
const shownMax = 100;

/** The view of what each tenant uses. It asks only on demand, because the nodes count all logs for each answer. */
export function Tenants() {
  const cluster = useTimberline().cluster();
  const own = usePrefix();
  const [prefix, setPrefix] = useState(own);
  const { value, error, again } = useAnswer(
    async (signal) => ({ tenants: await find(cluster, prefix, signal), at: Date.now() }),
    `${cluster.name} ${prefix}`,
  );
  return (
    <>
      <h1>Tenants</h1>
      <p class="soft">
        A tenant is all tokens with the same prefix. The list has the tenants with limits or subscriptions,
        and the busiest ones. Look up any other by its prefix.
      </p>
      <form
        class="row"
        onSubmit={(event) => {
          event.preventDefault();
          setPrefix(String(new FormData(event.currentTarget).get("prefix")) || own);
          again();
        }}
      >
        <input name="prefix" aria-label="Prefix" placeholder="Prefix" defaultValue={own} />
        <button type="submit">Look up</button>
      </form>
      <Failure of={error} />
      {value && (
        <>
          <Table tenants={value.tenants} onChange={again} />
          <p class="soft">
            Counted at {new Date(value.at).toLocaleTimeString("en")}.{" "}
            {value.tenants.length === shownMax && `These are the first ${shownMax}. `}
            “Work” is estimated processor time since the nodes last started.
          </p>
        </>
      )}
    </>
  );
}

async function find(cluster: Cluster, prefix: string, signal: AbortSignal): Promise<readonly Tenant[]> {
  if (prefix !== "") return [await cluster.tenant(prefix, { signal })];
  const tenants: Tenant[] = [];
  for await (const tenant of cluster.tenants({ signal })) if (tenants.push(tenant) === shownMax) break;
  return tenants;
}

interface TableProps {
  readonly tenants: readonly Tenant[];
  readonly onChange: () => void;
}

function Table({ tenants, onChange }: TableProps) {
  const cluster = useTimberline().cluster();
  const mayLimit = useAllows()("admin");
  return (
    <div class="table">
      <table>
        <thead>
          <tr>
            <th>Tenant</th>
            {tenantColumns.map(([title]) => (
              <th key={title} class="number">
                {title}
              </th>
            ))}
            <td />
          </tr>
        </thead>
        <tbody>
          {tenants.map((tenant) => (
            <tr key={tenant.prefix}>
              <td class="head">{tenantName(tenant)}</td>
              {tenantColumns.map(([title, text]) => (
                <td key={title} class="number" data-unit={text(tenant) && title.toLowerCase()}>
                  {text(tenant)}
                </td>
              ))}
              <td class="acts">
                {mayLimit && tenant.prefix !== "" && (
                  <ChangeButton change={limit(cluster, tenant, onChange)} />
                )}
              </td>
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

const fields: readonly (readonly [name: keyof Limits, label: string, unit: number])[] = [
  ["logs", "Logs", 1],
  ["bytes", "Stored, MiB", 2 ** 20],
  ["subscriptions", "Subscriptions", 1],
  ["appendsPerSecond", "Appends a second", 1],
];

const limit = (cluster: Cluster, { prefix, limits }: Tenant, onDone: () => void): Change => ({
  name: "Set limits",
  says: `The limits apply at once to all tokens whose prefixes begin with ${prefix}. An empty field sets no limit. Nothing is deleted.`,
  fields: fields.map(([name, label, unit]) => (
    <label key={name}>
      {label}
      <input
        {...{ name, type: "number", min: 0, step: unit === 1 ? 1 : "any" }}
        defaultValue={limits[name] === null ? "" : String(limits[name] / unit)}
      />
    </label>
  )),
  run: async (form) => {
    const given = fields.filter(([name]) => form.get(name) !== "");
    const values = given.map(([name, , unit]) => [name, Math.round(Number(form.get(name)) * unit)]);
    await cluster.limit(prefix, Object.fromEntries(values));
    onDone();
  },
});

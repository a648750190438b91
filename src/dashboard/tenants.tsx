import { useState } from "preact/hooks";
import type { Cluster, Limits, Tenant } from "../client/cluster.ts";
import { refusedUsersOf, tenantColumns, tenantName } from "../wording/settings.ts";
import { useQuery } from "./hooks.ts";
import { useSession } from "./session.ts";
import {
  ChangeButton,
  type Column,
  type ConfirmedAction,
  ErrorNotice,
  Field,
  formatTimeOfDay,
  limitField,
  parseLimitField,
  submitHandler,
  Table,
} from "./widgets.tsx";

/** The maximum number of rows. Other tenants can be looked up by prefix. */
const SHOWN_MAX = 100;

/** Shows each tenant's usage. It doesn't poll, because every request makes the nodes count all logs. */
export function Tenants() {
  const { client, prefix: own, allows } = useSession();
  const cluster = client.cluster();
  const [prefix, setPrefix] = useState(own);
  const { value, at = 0, error, refetch } = useQuery((signal) => find(cluster, prefix, signal), prefix);
  const lookUp = submitHandler((fields) => {
    setPrefix(fields.prefix || own);
    refetch();
  });
  const limitButton = (tenant: Tenant) =>
    allows("admin") &&
    tenant.prefix !== "" && <ChangeButton change={limit(cluster, tenant)} onDone={refetch} />;
  return (
    <>
      <h1>Tenants</h1>
      <p class="soft">
        Tokens with the same prefix belong to one tenant. This list shows the tenants with limits, and the
        busiest ones. Look up any other by its prefix.
      </p>
      <form class="row" onSubmit={lookUp}>
        <input name="prefix" aria-label="Prefix" placeholder="Prefix" defaultValue={own} />
        <button type="submit">Look up</button>
      </form>
      <ErrorNotice of={error} />
      {value && (
        <>
          <Table columns={[...columns, { class: "acts", cell: limitButton }]} rows={value} by="prefix" />
          <p class="soft">
            Counted at {formatTimeOfDay(at)}.{" "}
            {value.length === SHOWN_MAX && `These are the first ${SHOWN_MAX}. `}
            “Work” is estimated processor time since the nodes last started.
          </p>
          <RefusedUsers tenants={value} />
        </>
      )}
    </>
  );
}

function RefusedUsers({ tenants }: { readonly tenants: readonly Tenant[] }) {
  const rows = refusedUsersOf(tenants).map((user) => ({ ...user, key: user.tenant + user.subject }));
  if (rows.length === 0) return null;
  const userColumns: readonly Column<(typeof rows)[number]>[] = [
    { title: "Subject", class: "head", cell: ({ subject }) => subject },
    { title: "Tenant", cell: ({ tenant }) => tenant },
    { title: "Refusals", class: "number", cell: ({ refusals }) => refusals },
    { title: "Last refused", class: "number", cell: ({ lastRefusedAt }) => formatTimeOfDay(lastRefusedAt) },
  ];
  return (
    <>
      <h2>Refused users</h2>
      <p class="soft">
        These users exceeded their own rate or share in the last five minutes. To lock one out, refuse them in
        your login.
      </p>
      <Table columns={userColumns} rows={rows} by="key" />
    </>
  );
}

async function find(cluster: Cluster, prefix: string, signal: AbortSignal): Promise<readonly Tenant[]> {
  if (prefix !== "") return [await cluster.tenant(prefix, { signal })];
  const tenants: Tenant[] = [];
  for await (const tenant of cluster.tenants({ signal })) if (tenants.push(tenant) === SHOWN_MAX) break;
  return tenants;
}

const columns: readonly Column<Tenant>[] = [
  { title: "Tenant", class: "head", cell: tenantName },
  ...tenantColumns.map(([title, cell]) => ({ title, class: "number", cell })),
];

const fields: readonly (readonly [name: keyof Limits, label: string, unit: number])[] = [
  ["logs", "Logs", 1],
  ["bytes", "Stored (MiB)", 2 ** 20],
  ["appendsPerSecond", "Appends per second", 1],
];

const limit = (cluster: Cluster, { prefix, limits }: Tenant): ConfirmedAction => ({
  name: "Set limits",
  says:
    `The limits apply immediately to all tokens whose prefixes begin with ${prefix}. ` +
    "Leave a field empty for no limit. Nothing is deleted.",
  fields: fields.map(([name, label, unit]) => (
    <Field key={name} label={label} name={name} {...limitField(limits[name], unit)} />
  )),
  run: (form) => {
    const given = fields.filter(([name]) => form[name] !== "");
    return cluster.limit(
      prefix,
      Object.fromEntries(given.map(([name, , unit]) => [name, parseLimitField(form[name], unit)])),
    );
  },
});

import type { ComponentChildren } from "preact";
import type { Log } from "../../client/log.ts";
import type { LogDescription } from "../../client/log-description.ts";
import type { Timberline } from "../../client/timberline.ts";
import { retentionText } from "../../wording/settings.ts";
import { exactSpan, size } from "../../wording/text.ts";
import { useAnswer } from "../hooks.ts";
import { logAddress, useAllows, useTimberline } from "../session.ts";
import { Failure, Time } from "../widgets.tsx";
import { AppendForm } from "./append-form.tsx";
import { Consumers } from "./consumers.tsx";
import { LogActions } from "./log-actions.tsx";
import { type Reading, RecordsPane, useRecords } from "./records-pane.tsx";

/** How often the facts of the log are asked for, ms. */
const everyMs = 2_000;

/** One log. */
export function LogView({ name }: { readonly name: string }) {
  const log = useTimberline().log(name);
  const { value, error, again } = useAnswer(
    (signal) => log.describe({ consistency: "local", signal }),
    name,
    everyMs,
  );
  if (value !== undefined) return <FoundLog log={log} described={value} error={error} onDone={again} />;
  return (
    <>
      <Title name={name} />
      <Failure of={error} />
    </>
  );
}

interface FoundLogProps {
  readonly log: Log;
  readonly described: LogDescription;
  readonly error: unknown;
  /** The log has changed. */
  readonly onDone: () => void;
}

function FoundLog({ log, described, error, onDone }: FoundLogProps) {
  const reading = useRecords(log, described);
  const description = withNews(described, reading);
  const allows = useAllows();
  return (
    <>
      <Title name={log.name}>
        <LogActions log={log} description={description} onDone={onDone} />
      </Title>
      <Failure of={error} />
      <Facts of={description} />
      <RecordsPane reading={reading} description={description} />
      {!description.closed && allows("append", log.name) && <AppendForm log={log} />}
      <Consumers log={log} earliest={described.earliest} tail={described.tail} />
      <Forks of={described} />
    </>
  );
}

/** Updates a description from the live records, which are newer than the last poll. */
function withNews(log: LogDescription, { records, isClosed }: Reading): LogDescription {
  const { seq, timestamp } = records.at(-1) ?? { seq: -1, timestamp: 0 };
  return {
    ...log,
    tail: Math.max(log.tail, seq + 1),
    timestamp: Math.max(log.timestamp, timestamp),
    closed: log.closed || isClosed,
  };
}

function Title({ name, children }: { readonly name: string; readonly children?: ComponentChildren }) {
  return (
    <div class="row title">
      <h1 class="grow">
        <a href="#/logs">Logs</a> / <LogName of={name} />
      </h1>
      {children}
    </div>
  );
}

function Facts({ of: log }: { readonly of: LogDescription }) {
  return (
    <dl class="facts card">
      <Fact name="Records">{(log.tail - log.earliest).toLocaleString("en")}</Fact>
      <Fact name="Next number">{log.tail.toLocaleString("en")}</Fact>
      {log.earliest > 0 && <Fact name="Trimmed before">{log.earliest.toLocaleString("en")}</Fact>}
      {log.archived > log.earliest && <Fact name="Archived before">{log.archived.toLocaleString("en")}</Fact>}
      <Fact name="Size">{size(log.bytes)}</Fact>
      <Fact name="Last change">
        <Time at={log.timestamp} />
      </Fact>
      <Fact name="Keeps">{retentionText(log.retention)}</Fact>
      {log.contentType && <Fact name="Type">{log.contentType}</Fact>}
      {log.expiresAt && (
        <Fact name="Is deleted">
          <Time at={log.expiresAt} />
        </Fact>
      )}
      {log.ttlS && <Fact name="Is deleted unused after">{exactSpan(log.ttlS * 1_000)}</Fact>}
      {log.fencingToken !== null && <Fact name="Fencing token">{log.fencingToken}</Fact>}
      {log.restored?.whole === false && <Fact name="Restored">not whole yet</Fact>}
      {log.closed && <Fact name="State">closed</Fact>}
    </dl>
  );
}

function Fact({ name, children }: { readonly name: string; readonly children: ComponentChildren }) {
  return (
    <div>
      <dt>{name}</dt>
      <dd>{children}</dd>
    </div>
  );
}

/** The most forks that are shown. */
const forksMax = 100;

interface Relatives {
  /** Names, the oldest first; the last one is the log's own source. */
  readonly sources: readonly string[];
  readonly forks: readonly LogDescription[];
  readonly hasMore: boolean;
}

/** Where a log comes from, and what was forked from it; nothing if there is neither. */
function Forks({ of: log }: { readonly of: LogDescription }) {
  const client = useTimberline();
  const { value, error } = useAnswer((signal) => relativesOf(client, log, signal), log.name);
  if (value === undefined || value.sources.length + value.forks.length === 0) return <Failure of={error} />;
  const { sources, forks, hasMore } = value;
  const own = (
    <li>
      <strong>{log.name}</strong> <Start of={log} />
      <ul>
        {forks.map((fork) => (
          <li key={fork.name}>
            <LogLink to={fork.name} /> <Start of={fork} />
          </li>
        ))}
        {hasMore && <li class="soft">and more</li>}
      </ul>
    </li>
  );
  const tree = sources.reduceRight(
    (below, name) => (
      <li>
        <LogLink to={name} />
        <ul>{below}</ul>
      </li>
    ),
    own,
  );
  return (
    <section aria-labelledby="forks">
      <h2 id="forks">Forks</h2>
      <ul class="card tree">{tree}</ul>
    </section>
  );
}

function Start({ of: { fork } }: { readonly of: LogDescription }) {
  return fork && <span class="soft">has its own records from {fork.until.toLocaleString("en")}</span>;
}

async function relativesOf(client: Timberline, log: LogDescription, signal: AbortSignal): Promise<Relatives> {
  const [sources, { logs: forks, cursor }] = await Promise.all([
    sourcesOf(client, log, signal),
    client.logsPage({ forksOf: log.name, limit: forksMax, consistency: "local", signal }),
  ]);
  return { sources, forks, hasMore: cursor !== null };
}

async function sourcesOf(client: Timberline, log: LogDescription, signal: AbortSignal): Promise<string[]> {
  if (log.fork === null) return [];
  const { source } = log.fork;
  // The source may be deleted, or hidden from this token. Its name is known anyway.
  const above = await client
    .log(source)
    .describe({ consistency: "local", signal })
    .catch(() => null);
  return [...(above === null ? [] : await sourcesOf(client, above, signal)), source];
}

/** The name of a log. On a narrow screen it wraps between its parts. */
function LogName({ of: name }: { readonly of: string }) {
  const parts = name.split(/(?<=[/._~:-])/);
  return parts.map((part, at) => [at > 0 && <wbr key={at} />, part]);
}

/** A link to a log. */
export function LogLink({ to: name }: { readonly to: string }) {
  return (
    <a href={logAddress(name)}>
      <LogName of={name} />
    </a>
  );
}

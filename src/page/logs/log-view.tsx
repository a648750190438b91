import type { ComponentChildren } from "preact";
import type { Log } from "../../client/log.ts";
import type { LogDescription } from "../../client/log-description.ts";
import { retentionText } from "../../wording/settings.ts";
import { exactSpan, size } from "../../wording/text.ts";
import { Failure } from "../failure.tsx";
import { useAllows, useTimberline } from "../session.ts";
import { Time } from "../time.tsx";
import { useAnswer } from "../use-answer.ts";
import { AppendForm } from "./append-form.tsx";
import { Consumers } from "./consumers.tsx";
import { Forks } from "./forks.tsx";
import { LogActions } from "./log-actions.tsx";
import { LogName } from "./log-name.tsx";
import { RecordsPane } from "./records-pane.tsx";
import { type Reading, useRecords } from "./use-records.ts";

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

/** A log is described now and then. Its live records tell more. */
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

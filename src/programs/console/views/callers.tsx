// The clients that look a service up, and the services that it looks up itself.
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import {
  callerName,
  observationText,
  partialText,
} from '../../../shared/model/callers/caller-text.ts';
import type { Caller__Output as Caller } from '../../../shared/schema/gen/rollcall/v1/Caller.ts';
import type { ListCallersResponse__Output as Page } from '../../../shared/schema/gen/rollcall/v1/ListCallersResponse.ts';
import type { Session } from '../api-client/session.ts';
import { can } from '../model/permissions.ts';
import { Link, Namespace, toService } from './link.tsx';
import { LoadState } from './states.tsx';
import { useResponse } from './use-response.ts';

const PAGE_SIZE = 50;
const HEADINGS = ['State', 'From', 'Via', 'Count'];

interface CallersProps {
  readonly session: Session;
  readonly namespace: string;
  readonly name: string;
}

/** Loads only while it is open, because each refresh searches every node. */
export function Callers({ session, namespace, name }: CallersProps): VNode | undefined {
  const [isOpen, setOpen] = useState(false);
  if (!can(session.accessRules, 'operate', namespace, name)) return undefined;
  return (
    <details class="callers" onToggle={({ currentTarget }) => setOpen(currentTarget.open)}>
      <summary>Callers and dependencies</summary>
      {isOpen && (
        <>
          <Table
            session={session}
            title="Used by"
            query={{ namespace, service_name: name }}
            command={`rollcall callers ${namespace}/${name}`}
            column={['Caller', callerName]}
          />
          <Table
            session={session}
            title="Uses"
            query={{ namespace: '*', caller: name }}
            command={`rollcall callers -A --of ${name}`}
            column={['Service', serviceOf]}
          />
        </>
      )}
    </details>
  );
}

const serviceOf = ({ namespace, service_name: name, guessed_name: guess }: Caller): VNode => (
  <>
    {[namespace, name].includes('*') ? name : <Link to={toService(namespace, name)}>{name}</Link>}
    {guess && '?'}
    <Namespace name={namespace} />
  </>
);

interface TableProps {
  readonly session: Session;
  readonly title: string;
  readonly query: Readonly<Record<string, string>>;
  /** Lists the rows beyond the first page. */
  readonly command: string;
  readonly column: readonly [heading: string, cell: (row: Caller) => VNode | string];
}

function Table({
  session,
  title,
  query,
  command,
  column: [first, cell],
}: TableProps): VNode | undefined {
  const path = `callers?${new URLSearchParams({ ...query, page_size: String(PAGE_SIZE) })}`;
  const { value, problem } = useResponse<Page>(session, path, session.pollCount);
  const warning = value && partialText(value);
  return (
    <section>
      <h2>{title}</h2>
      <LoadState what="the callers" value={value} problem={problem} />
      {warning ? <p class="unhealthy">{warning}</p> : undefined}
      {value?.callers.length ? (
        <div class="wide" role="region" aria-label={title} tabIndex={0}>
          <table class="plain">
            <thead>
              <tr>
                {[first, ...HEADINGS].map((heading) => (
                  <th key={heading} scope="col">
                    {heading}
                  </th>
                ))}
              </tr>
            </thead>
            <tbody>
              {value.callers.map((row, at) => (
                <tr key={at}>
                  <th scope="row">{cell(row)}</th>
                  <td>{row.state}</td>
                  <td>
                    {row.principal === '' ? row.address : `${row.address} as ${row.principal}`}
                  </td>
                  <td>
                    {row.api} <span class="muted">{row.software}</span>
                  </td>
                  <td>{row.streams || '-'}</td>
                </tr>
              ))}
            </tbody>
          </table>
        </div>
      ) : undefined}
      {value?.next_page_token ? (
        <p>
          These are the first {PAGE_SIZE}. For all, run <code>{command}</code>.
        </p>
      ) : undefined}
      {value && <p class="muted">{observationText(value, Date.now())}</p>}
    </section>
  );
}

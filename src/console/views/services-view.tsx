// The service list, with the instances that match a search under each service.
import type { VNode } from 'preact';
import { useEffect, useMemo, useRef } from 'preact/hooks';
import type { Session } from '../api-client/session.ts';
import { addressOf, totalOf } from '../model/catalogue.ts';
import type { Route } from '../model/route.ts';
import { findRows, type Row } from '../model/search.ts';
import { pluralize } from '../model/format.ts';
import { Filter } from './filter.tsx';
import { RecentChanges } from './history.tsx';
import { Link, Namespace, toInstance, toService } from './link.tsx';
import { HealthBar, countBy, breakdownText, StatusBadge } from './badges.tsx';
import { replaceRoute } from './replace-route.ts';
import { VirtualTable } from './virtual-table.tsx';

interface ServicesViewProps {
  readonly session: Session;
  readonly route: Extract<Route, { readonly view: 'services' }>;
}

export function ServicesView({ session, route }: ServicesViewProps): VNode {
  const { catalogue, version } = session;
  const { text, status } = route;
  const rows = useMemo(() => findRows(catalogue, { text, status }), [version, text, status]);
  if (catalogue.isLoaded && catalogue.services().length === 0) return <EmptyState />;
  return (
    <div class="split">
      <section class="fill">
        <h1 class="sr-only">Services</h1>
        <div class="toolbar">
          <Search text={text} onText={(next) => replaceRoute({ ...route, text: next })} />
          <Filter
            counts={catalogue.counts}
            selected={status}
            onSelect={(next) => replaceRoute({ ...route, status: next })}
          />
        </div>
        <VirtualTable
          name="services"
          label="Services"
          headings={['Service', 'Instances', 'Version', 'Zone', 'Tags']}
          rows={rows}
          query={`${text} ${status ?? ''}`}
          keyOf={({ key }) => key}
          changedAtMsOf={(row) => (row.kind === 'service' ? row.service : row.entry).changedAtMs}
          classOf={classOf}
        >
          {cellsOf}
        </VirtualTable>
        <p class="foot" role="status">
          {footerText(session, rows, text !== '' || status !== undefined)}
        </p>
      </section>
      <aside>
        <h2>Recent changes</h2>
        <RecentChanges session={session} />
      </aside>
    </div>
  );
}

function footerText({ catalogue }: Session, rows: readonly Row[], isFiltered: boolean): string {
  if (!catalogue.isLoaded) return 'Loading';
  const services = rows.filter(({ kind }) => kind === 'service').length;
  if (!isFiltered) {
    return `${pluralize(services, 'service')}, ${pluralize(totalOf(catalogue.counts), 'instance')}`;
  }
  if (services === 0) return 'No matches';
  const instances = rows.length - services;
  const found = instances === 0 ? '' : `, ${pluralize(instances, 'instance')}`;
  return `${pluralize(services, 'service')}${found} found`;
}

const classOf = (row: Row): string =>
  row.kind === 'service' ? '' : row.entry.gone === undefined ? 'nested' : 'nested gone';

function cellsOf(row: Row): VNode {
  if (row.kind === 'instance') {
    const { entry } = row;
    const { instance } = entry;
    return (
      <>
        <td>
          <Link to={toInstance(instance)}>{instance.instance_id}</Link>
        </td>
        <td>
          <StatusBadge entry={entry} /> <span class="muted">{addressOf(instance)}</span>
        </td>
        <td>{instance.version}</td>
        <td>{instance.zone}</td>
        <td>{instance.tags.join(', ')}</td>
      </>
    );
  }
  const { service } = row;
  return (
    <>
      <td>
        <Link to={toService(service.namespace, service.name)}>{service.name}</Link>
        <Namespace name={service.namespace} />
      </td>
      <td>
        <HealthBar service={service} />
      </td>
      <td>
        {breakdownText(
          countBy(service, ({ version }) => [version]),
          'versions',
        )}
      </td>
      <td>
        {breakdownText(
          countBy(service, ({ zone }) => [zone]),
          'zones',
        )}
      </td>
      <td>
        {countBy(service, ({ tags }) => tags)
          .map(([tag]) => tag)
          .join(', ')}
      </td>
    </>
  );
}

interface SearchProps {
  readonly text: string;
  readonly onText: (text: string) => void;
}

function Search({ text, onText }: SearchProps): VNode {
  const input = useRef<HTMLInputElement>(null);
  useEffect(() => {
    const focus = (event: KeyboardEvent): void => {
      const isTyping = event.target instanceof HTMLInputElement;
      if (event.key !== '/' || isTyping || event.ctrlKey || event.metaKey) return;
      event.preventDefault();
      input.current?.select();
    };
    document.addEventListener('keydown', focus);
    return () => document.removeEventListener('keydown', focus);
  }, []);
  return (
    <input
      ref={input}
      type="search"
      aria-label="Search"
      aria-keyshortcuts="/"
      placeholder="Search names, tags, metadata, addresses  ( / )"
      spellcheck={false}
      autocomplete="off"
      value={text}
      onInput={({ currentTarget }) => onText(currentTarget.value)}
      onKeyDown={({ key }) => {
        if (key === 'ArrowDown') document.querySelector<HTMLElement>('.rows tbody a')?.focus();
        if (key === 'Escape') onText('');
      }}
    />
  );
}

function EmptyState(): VNode {
  const example = {
    service_name: 'payment',
    instance_id: 'payment-1',
    host: '127.0.0.1',
    port: 8080,
  };
  const url = new URL('v1/register', document.baseURI).href;
  return (
    <section class="notice">
      <h1>No services registered yet</h1>
      <p>Register an instance and it appears here immediately:</p>
      <pre>{`curl -d '${JSON.stringify(example)}' ${url}`}</pre>
    </section>
  );
}

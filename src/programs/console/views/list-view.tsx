// The lists of services and of hosts, with the instances that match a search under each row.
import type { VNode } from 'preact';
import { useMemo } from 'preact/hooks';
import type { Session } from '../api-client/session.ts';
import { type Service, sumCounts } from '../model/catalogue.ts';
import { serviceColumnWidths } from '../model/column-widths.ts';
import { type Entry, type Group, isEmptyService, type Row, totalOf } from '../model/group.ts';
import { pluralize } from '../model/format.ts';
import { sortByText } from '../model/natural-order.ts';
import { seesEverything } from '../model/permissions.ts';
import type { ListRoute } from '../model/route.ts';
import { findRows } from '../model/search.ts';
import { sharedPrefixes } from '../../../shared/text/shared-prefix.ts';
import { GROUP_COLUMNS, parseOrder } from '../model/sorting.ts';
import {
  BreakdownCell,
  countBy,
  EmptyBadge,
  HealthBar,
  ListCell,
  StatusBadge,
  TextCell,
} from './badges.tsx';
import { Filter } from './filter.tsx';
import { RecentChanges } from './history.tsx';
import { ElidedLink, InstanceLink, toHost, toService } from './link.tsx';
import { replaceRoute } from './replace-route.ts';
import { Empty, Readable } from './states.tsx';
import { NamespacePicker, Search } from './toolbar.tsx';
import { VirtualTable } from './virtual-table.tsx';

const LISTS = {
  services: {
    title: 'Services',
    noun: 'service',
    headings: [
      ['Service', 'name'],
      ['Namespace', 'namespace'],
      ['Instances', 'health'],
      ['Version', 'version'],
      ['Zone', 'zone'],
      ['Tags', 'tags'],
    ],
  },
  hosts: {
    title: 'Hosts',
    noun: 'host',
    headings: [
      ['Host', 'name'],
      ['Namespace', 'namespace'],
      ['Instances', 'health'],
      ['Services', 'service'],
      ['Zone', 'zone'],
    ],
  },
} as const;

type ListRow = Row<Service | Group>;

interface ListViewProps {
  readonly session: Session;
  readonly route: ListRoute;
}

export function ListView({ session, route }: ListViewProps): VNode {
  const { catalogue, version } = session;
  const { view, namespace, text, status, sort } = route;
  const { title, noun, headings } = LISTS[view];
  const { groups, counts, rows } = useMemo(() => {
    const all =
      view === 'hosts' ? catalogue.hosts.list(namespace) : catalogue.servicesIn(namespace);
    return { groups: all, counts: sumCounts(all), rows: findRows(catalogue, all, route) };
  }, [version, view, namespace, text, status, sort]);
  const isNewCluster = catalogue.isLoaded && catalogue.services().length === 0;
  if (isNewCluster && seesEverything(session.accessRules)) return <EmptyState />;
  const update = (fields: Partial<ListRoute>): void => replaceRoute({ ...route, ...fields });
  const total = `${pluralize(groups.length, noun)}, ${pluralize(totalOf(counts), 'instance')}`;
  const footer = text === '' && status === undefined ? total : foundText(rows, noun);
  return (
    <div class="split">
      <section class="fill">
        <h1 class="sr-only">{title}</h1>
        <div class="toolbar">
          <NamespacePicker
            catalogue={catalogue}
            selected={namespace}
            onSelect={(next) => update({ namespace: next })}
          />
          <Search
            hint="names, tags, addresses"
            text={text}
            onText={(next) => update({ text: next })}
          />
          <Filter counts={counts} selected={status} onSelect={(next) => update({ status: next })} />
        </div>
        <VirtualTable
          name={`groups ${view}`}
          label={title}
          sorting={{
            headings,
            widths: view === 'services' ? serviceColumnWidths(groups) : undefined,
            order: parseOrder(sort, GROUP_COLUMNS),
            onSort: (next) => update({ sort: next }),
          }}
          rows={rows}
          query={`${namespace} ${text} ${status ?? ''} ${sort}`}
          keyOf={({ key }) => key}
          changedAtMsOf={(row) => (row.kind === 'group' ? row.group : row.entry).changedAtMs}
          classOf={classOf}
        >
          {(rendered) => rowRenderer(rendered, view)}
        </VirtualTable>
        <Footer
          session={session}
          namespace={namespace}
          text={footer}
          isEmpty={!catalogue.isLoaded || groups.length === 0}
        />
      </section>
      <aside>
        <h2>Recent changes</h2>
        {catalogue.isLoaded ? <RecentChanges session={session} namespace={namespace} /> : undefined}
      </aside>
    </div>
  );
}

interface FooterProps {
  readonly session: Session;
  readonly namespace: string;
  readonly text: string;
  readonly isEmpty: boolean;
}

function Footer({ session, namespace, text, isEmpty }: FooterProps): VNode {
  const counts = <p role="status">{text}</p>;
  return (
    <div class="foot">
      {isEmpty ? (
        <Readable session={session} namespace={namespace}>
          <Empty session={session} namespace={namespace}>
            {counts}
          </Empty>
        </Readable>
      ) : (
        counts
      )}
    </div>
  );
}

function foundText(rows: readonly ListRow[], noun: string): string {
  const groups = rows.filter(({ kind }) => kind === 'group').length;
  if (groups === 0) return 'No matches';
  const instances = rows.length - groups;
  const found = instances === 0 ? '' : `, ${pluralize(instances, 'instance')}`;
  return `${pluralize(groups, noun)}${found} found`;
}

const classOf = (row: ListRow): string =>
  row.kind === 'group' ? '' : row.entry.gone === undefined ? 'nested' : 'nested gone';

function rowRenderer(
  rendered: readonly ListRow[],
  view: ListRoute['view'],
): (row: ListRow) => VNode {
  const prefixes = sharedPrefixes(
    rendered.flatMap((row) => (row.kind === 'instance' ? row.entry.instance.instance_id : [])),
  );
  const names = sharedPrefixes([
    ...new Set(rendered.flatMap((row) => (row.kind === 'group' ? row.group.name : []))),
  ]);
  return (row) =>
    row.kind === 'group' ? groupCells(row.group, names) : instanceCells(row.entry, prefixes, view);
}

function instanceCells(
  entry: Entry,
  prefixes: ReadonlyMap<string, number>,
  view: ListRoute['view'],
): VNode {
  const { instance } = entry;
  return (
    <>
      <td>
        <InstanceLink instance={instance} prefixes={prefixes} />
      </td>
      <td>{view === 'hosts' ? instance.namespace : ''}</td>
      <td>
        <StatusBadge entry={entry} /> <span class="muted wide-only">{entry.address}</span>
      </td>
      <TextCell text={view === 'hosts' ? instance.service_name : instance.version} />
      <TextCell text={instance.zone} />
      {view === 'hosts' ? undefined : <ListCell items={instance.tags} />}
    </>
  );
}

const valuesOf = (breakdown: ReturnType<typeof countBy>): readonly string[] =>
  breakdown.map(([value]) => value);

/** A split gives its instances derived weights, or a share of 0%. */
const hasSplit = ({ entries }: Group): boolean =>
  [...entries.values()].some(
    ({ instance, gone }) =>
      gone === undefined &&
      (Boolean(instance.registered_weight) || instance.condition === 'zero_share'),
  );

function groupCells(group: Service | Group, prefixes: ReadonlyMap<string, number>): VNode {
  const isService = 'namespace' in group;
  return (
    <>
      <td title={group.name}>
        <ElidedLink
          to={isService ? toService(group.namespace, group.name) : toHost(group.name)}
          name={group.name}
          prefixes={prefixes}
        />
        {isService ? <span class="muted narrow-only">{group.namespace}</span> : undefined}
      </td>
      {isService ? (
        <TextCell text={group.namespace} />
      ) : (
        <BreakdownCell
          breakdown={countBy(group, ({ namespace }) => [namespace])}
          plural="namespaces"
        />
      )}
      {isEmptyService(group) ? (
        <td colSpan={4}>
          <span class="two-lines">
            <EmptyBadge group={group} />
          </span>
        </td>
      ) : (
        contentCells(group, isService)
      )}
    </>
  );
}

function contentCells(group: Group, isService: boolean): VNode {
  return (
    <>
      <td>
        <HealthBar group={group} note={isService && hasSplit(group) ? 'split' : ''} />
      </td>
      {isService ? (
        <BreakdownCell breakdown={countBy(group, ({ version }) => [version])} plural="versions" />
      ) : (
        <ListCell
          items={valuesOf(
            sortByText(
              countBy(group, ({ service_name: name }) => [name]),
              ([name]) => name,
            ),
          )}
        />
      )}
      <BreakdownCell breakdown={countBy(group, ({ zone }) => [zone])} plural="zones" />
      {isService ? <ListCell items={valuesOf(countBy(group, ({ tags }) => tags))} /> : undefined}
    </>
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

// The service view: its instances, the reasons why some get no traffic, and its history.
import type { VNode } from 'preact';
import { useMemo } from 'preact/hooks';
import type { Session } from '../api-client/session.ts';
import { addressOf, type Entry, type Service } from '../model/catalogue.ts';
import type { Explanation } from '../model/messages.ts';
import type { Route } from '../model/route.ts';
import { findEntries } from '../model/search.ts';
import { DefinitionFacts } from './definition.tsx';
import { Filter } from './filter.tsx';
import { HistoryList } from './history.tsx';
import { CopyOf, HOME, Link, Namespace, toInstance } from './link.tsx';
import { Timestamp, type Breakdown, countBy, StatusBadge } from './badges.tsx';
import { replaceRoute } from './replace-route.ts';
import { VirtualTable } from './virtual-table.tsx';
import { useResponse } from './use-response.ts';

interface ServiceViewProps {
  readonly session: Session;
  readonly route: Extract<Route, { readonly view: 'service' }>;
}

export function ServiceView({ session, route }: ServiceViewProps): VNode {
  const { catalogue, version } = session;
  const { namespace, name, status } = route;
  const service = catalogue.service(namespace, name);
  const target = `${encodeURIComponent(name)}/explain?namespace=${encodeURIComponent(namespace)}`;
  const explanation = useResponse<Explanation>(session, `services/${target}`, service?.changedAtMs);
  const reasons = useMemo(
    () => new Map(explanation.value?.reasons.map((one) => [one.instance_id, one.sentence])),
    [explanation.value],
  );
  const entries = useMemo(
    () => (service === undefined ? [] : findEntries(catalogue.entries(service), [], status)),
    [version, service, status],
  );
  return (
    <div class="split detail">
      <section class="fill">
        <div class="title">
          <p class="path">
            <Link to={HOME}>Services</Link> /
          </p>
          <h1>
            {name}
            <Namespace name={namespace} />
          </h1>
          <p class="muted">{explanation.value?.summary}</p>
        </div>
        <DefinitionFacts session={session} namespace={namespace} name={name} />
        {service === undefined ? (
          <NoInstances session={session} />
        ) : (
          <>
            <Breakdowns service={service} />
            <div class="toolbar">
              <Filter
                counts={service.counts}
                selected={status}
                onSelect={(next) => replaceRoute({ ...route, status: next })}
              />
            </div>
            <VirtualTable
              name="instances"
              label={`Instances of ${name}`}
              headings={['Instance', 'State', 'Address', 'Version', 'Zone', 'Registered']}
              rows={entries}
              query={`${namespace} ${name} ${status ?? ''}`}
              keyOf={({ key }) => key}
              changedAtMsOf={({ changedAtMs }) => changedAtMs}
              classOf={({ gone }) => (gone === undefined ? '' : 'gone')}
            >
              {(entry) => <Cells entry={entry} reason={reasons.get(entry.instance.instance_id)} />}
            </VirtualTable>
          </>
        )}
      </section>
      <aside>
        <h2>History</h2>
        <HistoryList session={session} scope={{ namespace, service_name: name }} />
      </aside>
    </div>
  );
}

const NoInstances = ({ session }: { readonly session: Session }): VNode => (
  <p class="empty">
    {session.catalogue.isLoaded ? 'No instances are registered for this service.' : 'Loading'}
  </p>
);

interface CellsProps {
  readonly entry: Entry;
  readonly reason: string | undefined;
}

const Cells = ({ entry, reason }: CellsProps): VNode => {
  const { instance, gone } = entry;
  return (
    <>
      <td>
        <Link to={toInstance(instance)}>{instance.instance_id}</Link>
      </td>
      <td title={reason}>
        <StatusBadge entry={entry} />
        <CopyOf instance={instance} />
        {gone === undefined && instance.status !== 'healthy' && reason !== undefined ? (
          <span class="muted"> {withoutName(reason)}</span>
        ) : undefined}
      </td>
      <td>{addressOf(instance)}</td>
      <td>{instance.version}</td>
      <td>{instance.zone}</td>
      <td>
        <Timestamp ms={instance.registered_at_ms} />
      </td>
    </>
  );
};

/** Strips a prefix such as `payment-3 gets no traffic: `, since the row already shows the ID. */
const withoutName = (reason: string): string => reason.replace(/^\S+ gets no traffic: /, '');

const Breakdowns = ({ service }: { readonly service: Service }): VNode => (
  <dl class="breakdowns">
    <BreakdownBar name="Versions" breakdown={countBy(service, ({ version }) => [version])} />
    <BreakdownBar name="Zones" breakdown={countBy(service, ({ zone }) => [zone])} />
  </dl>
);

interface BreakdownProps {
  readonly name: string;
  readonly breakdown: Breakdown;
}

function BreakdownBar({ name, breakdown }: BreakdownProps): VNode | undefined {
  if (breakdown.length === 0) return undefined;
  return (
    <div>
      <dt>{name}</dt>
      {breakdown.map(([value, count]) => (
        <dd key={value} style={{ flexGrow: count }}>
          <b>{value}</b> {count}
        </dd>
      ))}
    </div>
  );
}

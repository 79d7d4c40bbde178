// The service view: its instances, why some get no traffic, how to call it, and its history.
import { splitSentence } from '../../../shared/model/routing/split-traffic.ts';
import { activeId, isActiveLease } from '../../../shared/model/election/election.ts';
import { serviceState } from '../../../shared/model/health/service-state.ts';
import type { VNode } from 'preact';
import { useMemo } from 'preact/hooks';
import type { Session } from '../api-client/session.ts';
import type { Service } from '../model/catalogue.ts';
import type { Explanation } from '../model/messages.ts';
import type { Route } from '../model/route.ts';
import { countsOf, type Entry, isEmptyService, totalOf } from '../model/group.ts';
import { Actions, serviceActions } from './actions.tsx';
import { type Breakdown, countBy, EmptyBadge } from './badges.tsx';
import { DefinitionFacts, useDefinition } from './definition.tsx';
import { HistoryList } from './history.tsx';
import { HowToCall } from './how-to-call.tsx';
import { InstanceTable, reasonsIn } from './instance-table.tsx';
import { Breadcrumb, Namespace } from './link.tsx';
import { Outage } from './outage.tsx';
import { Empty, LoadError, MissingPermissions, Readable } from './states.tsx';
import { useResponse } from './use-response.ts';
import { Callers } from './callers.tsx';

interface ServiceViewProps {
  readonly session: Session;
  readonly route: Extract<Route, { readonly view: 'service' }>;
}

export const ServiceView = ({ session, route }: ServiceViewProps): VNode => (
  <Readable session={session} namespace={route.namespace} service={route.name}>
    <ServicePage key={`${route.namespace}/${route.name}`} session={session} route={route} />
  </Readable>
);

function ServicePage({ session, route }: ServiceViewProps): VNode {
  const { catalogue } = session;
  const { namespace, name } = route;
  const service = catalogue.service(namespace, name);
  const target = `${encodeURIComponent(name)}/explain?namespace=${encodeURIComponent(namespace)}`;
  // Reasons contain relative times and check output, which change without a watch event.
  const hasReasons = service !== undefined && service.counts.healthy < totalOf(service.counts);
  const refreshKey = `${service?.changedAtMs} ${hasReasons ? session.pollCount : ''}`;
  const explanation = useResponse<Explanation>(session, `services/${target}`, refreshKey);
  const { value: definition, problem } = useDefinition(session, namespace, name);
  // The definition's facts show the split.
  const split = definition ? splitSentence(definition) : '';
  const reasons = useMemo(
    () => new Map(reasonsIn(namespace, explanation.value)),
    [explanation.value],
  );
  return (
    <div class="split detail">
      <section class="fill">
        <div class="title">
          <Breadcrumb namespace={namespace} />
          <h1>
            {name}
            <Namespace name={namespace} />
          </h1>
          {service && (
            <Headline session={session} service={service} explanation={explanation.value} />
          )}
          <ActiveInstance entry={catalogue.instance(namespace, activeId(name))} />
          <p class="muted">{explanation.value?.summary.replace(split, '')}</p>
          <LoadError
            what={explanation.problem ? 'the explanation' : 'the definition'}
            problem={explanation.problem ?? problem}
          />
          <Actions
            session={session}
            subject={name}
            actions={serviceActions(session, service, split !== '')}
          />
          <MissingPermissions
            session={session}
            needs={['operate']}
            namespace={namespace}
            service={name}
          />
        </div>
        {definition && <DefinitionFacts definition={definition} />}
        {service === undefined || service.entries.size === 0 ? (
          <Empty session={session} namespace={namespace} service={name}>
            <p class="empty">No instances are registered for this service.</p>
          </Empty>
        ) : (
          <>
            <Breakdowns service={service} />
            <InstanceTable session={session} route={route} group={service} reasons={reasons} />
            <HowToCall session={session} service={service} />
          </>
        )}
        <Callers session={session} namespace={namespace} name={name} />
      </section>
      <aside>
        <h2>History</h2>
        <HistoryList session={session} scope={{ namespace, service_name: name }} />
      </aside>
    </div>
  );
}

interface HeadlineProps {
  readonly session: Session;
  readonly service: Service;
  readonly explanation: Explanation | undefined;
}

/** Renders nothing for a healthy service. */
function Headline({ session, service, explanation }: HeadlineProps): VNode | undefined {
  if (isEmptyService(service)) {
    return (
      <p>
        <EmptyBadge group={service} />
      </p>
    );
  }
  if (serviceState(countsOf(service)) === 'healthy' || !explanation?.example_id) return undefined;
  return <Outage session={session} service={service} explanation={explanation} />;
}

function ActiveInstance({ entry }: { readonly entry: Entry | undefined }): VNode | undefined {
  if (entry === undefined || entry.gone || !isActiveLease(entry.instance)) return undefined;
  const { instance, address } = entry;
  return (
    <p>
      <b>{address}</b> is active, with fencing token <b>{instance.generation}</b>.
    </p>
  );
}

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

const MAX_VALUES = 6;

function BreakdownBar({ name, breakdown }: BreakdownProps): VNode | undefined {
  if (breakdown.length === 0) return undefined;
  return (
    <div>
      <dt>{name}</dt>
      {breakdown.slice(0, MAX_VALUES).map(([value, count]) => (
        <dd key={value}>
          <b>{value}</b> × {count}
        </dd>
      ))}
      {breakdown.length > MAX_VALUES ? <dd>{breakdown.length - MAX_VALUES} more</dd> : undefined}
    </div>
  );
}

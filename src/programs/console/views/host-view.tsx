// The host view: the instances of all namespaces that are registered with one host address.
import type { VNode } from 'preact';
import type { Session } from '../api-client/session.ts';
import { displayStatus } from '../model/display-status.ts';
import type { Group } from '../model/group.ts';
import type { Explanation } from '../model/messages.ts';
import { canOperateAny, seesEverything } from '../model/permissions.ts';
import type { Route } from '../model/route.ts';
import { INSTANCE_COLUMNS, sortRows } from '../model/sorting.ts';
import { Actions, hostActions } from './actions.tsx';
import { InstanceTable, reasonsIn } from './instance-table.tsx';
import { Link, toList } from './link.tsx';
import { Empty, LoadError, MissingPermissions } from './states.tsx';
import { useLoad } from './use-response.ts';

/** Each reason takes a request. */
const MAX_REASONS = 20;

interface HostViewProps {
  readonly session: Session;
  readonly route: Extract<Route, { readonly view: 'host' }>;
  /** The namespace that the list of hosts last showed. */
  readonly namespace: string;
}

export function HostView({ session, route, namespace }: HostViewProps): VNode {
  const { catalogue, accessRules } = session;
  const host = catalogue.hosts.find(route.name);
  const reasons = useLoad(
    session,
    route.name,
    () => loadReasons(session, host),
    `${host?.changedAtMs} ${session.pollCount}`,
  );
  const missing = [
    ...(seesEverything(accessRules) ? [] : (['read'] as const)),
    ...(canOperateAny(accessRules) ? [] : (['operate'] as const)),
  ];
  return (
    <div class="split">
      <section class="fill">
        <div class="title">
          <p class="path">
            <Link to={toList('hosts', namespace)}>Hosts</Link> /
          </p>
          <h1>{route.name}</h1>
          <Actions
            key={route.name}
            session={session}
            subject={route.name}
            actions={hostActions(session, route.name)}
          />
          <MissingPermissions session={session} needs={missing} namespace="*" service="*" />
          <LoadError what="the reasons" problem={reasons.problem} />
        </div>
        {host === undefined ? (
          <Empty session={session} namespace="">
            <p class="empty">No instances are registered on this host.</p>
          </Empty>
        ) : (
          <InstanceTable
            key={host.key}
            session={session}
            route={route}
            group={host}
            reasons={reasons.value}
          />
        )}
      </section>
    </div>
  );
}

/** Explains the instances that are not healthy, worst first. */
async function loadReasons(
  session: Session,
  host: Group | undefined,
): Promise<ReadonlyMap<string, string>> {
  const excluded = [...(host?.entries.values() ?? [])].filter(
    ({ instance, gone }) => gone === undefined && displayStatus(instance) !== 'healthy',
  );
  const reasons: (readonly [string, string])[] = [];
  // One at a time, which leaves the browser's few connections to the other requests.
  for (const { instance } of sortRows(excluded, 'state', INSTANCE_COLUMNS).slice(0, MAX_REASONS)) {
    const { namespace, instance_id: id } = instance;
    const path = `explain/${encodeURIComponent(id)}?namespace=${namespace}`;
    reasons.push(...reasonsIn(namespace, await session.read<Explanation>(path)));
  }
  return new Map(reasons);
}

// The host view: the instances of all namespaces that are registered with one host address.
import type { VNode } from 'preact';
import type { Session } from '../api-client/session.ts';
import type { Route } from '../model/route.ts';
import { Actions, hostActions } from './actions.tsx';
import { InstanceTable } from './instance-table.tsx';
import { Link, toList } from './link.tsx';

interface HostViewProps {
  readonly session: Session;
  readonly route: Extract<Route, { readonly view: 'host' }>;
}

export function HostView({ session, route }: HostViewProps): VNode {
  const { catalogue } = session;
  const host = catalogue.hosts.find(route.name);
  return (
    <div class="split">
      <section class="fill">
        <div class="title">
          <p class="path">
            <Link to={toList('hosts')}>Hosts</Link> /
          </p>
          <h1>{route.name}</h1>
          <Actions
            key={route.name}
            session={session}
            subject={route.name}
            actions={hostActions(session, route.name)}
          />
        </div>
        {host === undefined ? (
          <p class="empty">
            {catalogue.isLoaded ? 'No instances are registered on this host.' : 'Loading'}
          </p>
        ) : (
          <InstanceTable session={session} route={route} group={host} />
        )}
      </section>
    </div>
  );
}

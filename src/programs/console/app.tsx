// The console's root component: navigation, connection status and the current view.
import type { VNode } from 'preact';
import { useEffect, useReducer, useRef, useState } from 'preact/hooks';
import type { Session } from './api-client/session.ts';
import { readRoute, type Route } from './model/route.ts';
import { pluralize } from './model/format.ts';
import { ClusterView } from './views/cluster-view.tsx';
import { HistoryView } from './views/history-view.tsx';
import { HostView } from './views/host-view.tsx';
import { InstanceView } from './views/instance-view.tsx';
import { Link, toList } from './views/link.tsx';
import { ListView } from './views/list-view.tsx';
import { UnavailableNotice, Liveness } from './views/liveness.tsx';
import { ServiceView } from './views/service-view.tsx';
import { SignIn } from './views/sign-in.tsx';
import { TokensView } from './views/tokens-view.tsx';

export function App({ session }: { readonly session: Session }): VNode {
  const [, draw] = useReducer<number, undefined>((count) => count + 1, 0);
  const [isSigningIn, setSigningIn] = useState(false);
  useEffect(() => {
    const redraw = (): void => draw(undefined);
    const unsubscribe = session.onChange(redraw);
    const onNavigate = (): void => {
      setSigningIn(false);
      redraw();
    };
    addEventListener('hashchange', onNavigate);
    return () => {
      unsubscribe();
      removeEventListener('hashchange', onNavigate);
    };
  }, [session]);
  const route = readRoute(location.hash);
  // Links to the lists keep the namespace that was last selected in a picker.
  const picked = useRef('');
  if (route.view === 'services' || route.view === 'hosts' || route.view === 'history')
    picked.current = route.namespace;
  const namespace = picked.current;
  const { liveness, status } = session;
  const cluster = status?.cluster_id ?? 'Rollcall';
  useEffect(() => {
    document.title = `${pageTitle(route)} · ${cluster}`;
  });
  const authError = liveness.kind === 'unauthorized' ? liveness.problem : undefined;
  return (
    <>
      <header>
        <strong>{cluster}</strong>
        <NavBar route={route} namespace={namespace} problems={status?.problems.length ?? 0} />
        <Liveness session={session} />
        <UserName session={session} />
        <AuthButton session={session} onSignIn={() => setSigningIn(true)} />
      </header>
      <UnavailableNotice session={session} />
      <main>
        {isSigningIn || authError !== undefined ? (
          <SignIn session={session} problem={authError} onEnd={() => setSigningIn(false)} />
        ) : (
          <View key={session.authEpoch} session={session} route={route} namespace={namespace} />
        )}
      </main>
    </>
  );
}

function pageTitle(route: Route): string {
  switch (route.view) {
    case 'services':
      return 'Services';
    case 'hosts':
      return 'Hosts';
    case 'tokens':
      return 'Tokens';
    case 'service':
    case 'host':
      return route.name;
    case 'instance':
      return route.id;
    case 'history':
      return 'History';
    case 'cluster':
      return 'Cluster';
  }
}

interface NavBarProps {
  readonly route: Route;
  readonly namespace: string;
  readonly problems: number;
}

function NavBar({ route, namespace, problems }: NavBarProps): VNode {
  const { view } = route;
  return (
    <nav aria-label="Views">
      <Link
        to={toList('services', namespace)}
        current={['services', 'service', 'instance'].includes(view)}
      >
        Services
      </Link>
      <Link to={toList('hosts', namespace)} current={['hosts', 'host'].includes(view)}>
        Hosts
      </Link>
      <Link
        to={{ view: 'history', namespace, service: '', instance: '', since: '', text: '' }}
        current={view === 'history'}
      >
        History
      </Link>
      <Link to={{ view: 'tokens', text: '', sort: '' }} current={view === 'tokens'}>
        Tokens
      </Link>
      <Link to={{ view: 'cluster' }} current={view === 'cluster'}>
        Cluster
        {problems === 0 ? undefined : <b class="unhealthy"> {pluralize(problems, 'problem')}</b>}
      </Link>
    </nav>
  );
}

/** Links to the user's permissions. Renders nothing if access control is disabled. */
function UserName({ session }: { readonly session: Session }): VNode | undefined {
  const name = session.access.value?.name;
  if (!name || session.liveness.kind === 'unauthorized') return undefined;
  return (
    <span class="user" title={session.accessRules?.join('\n')}>
      <span class="sr-only">Signed in as </span>
      <Link to={{ view: 'tokens', text: name, sort: '' }}>{name}</Link>
    </span>
  );
}

interface AuthButtonProps {
  readonly session: Session;
  readonly onSignIn: () => void;
}

/** The sign-in or sign-out button. Sign-in is hidden unless access control is enabled. */
function AuthButton({ session, onSignIn }: AuthButtonProps): VNode | undefined {
  if (session.hasToken) {
    return (
      <button type="button" onClick={() => session.signIn('')}>
        Sign out
      </button>
    );
  }
  if (session.access.value?.rules === undefined || session.liveness.kind === 'unauthorized')
    return undefined;
  return (
    <button type="button" onClick={onSignIn}>
      Sign in
    </button>
  );
}

interface ViewProps {
  readonly session: Session;
  readonly route: Route;
  readonly namespace: string;
}

function View({ session, route, namespace }: ViewProps): VNode {
  switch (route.view) {
    case 'services':
    case 'hosts':
      return <ListView key={route.view} session={session} route={route} />;
    case 'host':
      return <HostView session={session} route={route} namespace={namespace} />;
    case 'tokens':
      return <TokensView session={session} route={route} />;
    case 'service':
      return <ServiceView session={session} route={route} />;
    case 'instance':
      return <InstanceView session={session} route={route} />;
    case 'cluster':
      return <ClusterView session={session} />;
    case 'history':
      return <HistoryView session={session} route={route} />;
  }
}

// The console's root component: navigation, connection status and the current view.
import type { VNode } from 'preact';
import { useEffect, useReducer, useState } from 'preact/hooks';
import type { Session } from './api-client/session.ts';
import { readRoute, type Route } from './model/route.ts';
import { pluralize } from './model/format.ts';
import { ClusterView } from './views/cluster-view.tsx';
import { HistoryView } from './views/history.tsx';
import { InstanceView } from './views/instance-view.tsx';
import { HOME, Link } from './views/link.tsx';
import { UnavailableNotice, Liveness } from './views/liveness.tsx';
import { ServiceView } from './views/service-view.tsx';
import { ServicesView } from './views/services-view.tsx';
import { SignIn } from './views/sign-in.tsx';

export function App({ session }: { readonly session: Session }): VNode {
  const [, draw] = useReducer<number, undefined>((count) => count + 1, 0);
  const [isSigningIn, setSigningIn] = useState(false);
  useEffect(() => {
    const redraw = (): void => draw(undefined);
    const unsubscribe = session.onChange(redraw);
    addEventListener('hashchange', redraw);
    return () => {
      unsubscribe();
      removeEventListener('hashchange', redraw);
    };
  }, [session]);
  const route = readRoute(location.hash);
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
        <NavBar route={route} problems={status?.problems.length ?? 0} />
        <Liveness session={session} />
        <AuthButton session={session} onSignIn={() => setSigningIn(true)} />
      </header>
      <UnavailableNotice session={session} />
      <main>
        {isSigningIn || authError !== undefined ? (
          <SignIn
            session={session}
            problem={authError ?? ''}
            onSubmitted={() => setSigningIn(false)}
          />
        ) : (
          <View key={session.authEpoch} session={session} route={route} />
        )}
      </main>
    </>
  );
}

function pageTitle(route: Route): string {
  switch (route.view) {
    case 'services':
      return 'Services';
    case 'service':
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
  readonly problems: number;
}

const NavBar = ({ route: { view }, problems }: NavBarProps): VNode => (
  <nav aria-label="Views">
    <Link to={HOME} current={['services', 'service', 'instance'].includes(view)}>
      Services
    </Link>
    <Link to={{ view: 'history' }} current={view === 'history'}>
      History
    </Link>
    <Link to={{ view: 'cluster' }} current={view === 'cluster'}>
      Cluster
      {problems === 0 ? undefined : <b class="unhealthy"> {pluralize(problems, 'problem')}</b>}
    </Link>
  </nav>
);

interface AuthButtonProps {
  readonly session: Session;
  readonly onSignIn: () => void;
}

/** The sign-in or sign-out button. Sign-in is hidden if access control is disabled. */
function AuthButton({ session, onSignIn }: AuthButtonProps): VNode | undefined {
  if (session.hasToken) {
    return (
      <button type="button" onClick={() => session.signIn('')}>
        Sign out
      </button>
    );
  }
  if (session.accessRules === undefined || session.liveness.kind === 'unauthorized')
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
}

function View({ session, route }: ViewProps): VNode {
  switch (route.view) {
    case 'services':
      return <ServicesView session={session} route={route} />;
    case 'service':
      return <ServiceView session={session} route={route} />;
    case 'instance':
      return <InstanceView session={session} route={route} />;
    case 'cluster':
      return <ClusterView session={session} />;
    case 'history':
      return <HistoryView session={session} />;
  }
}

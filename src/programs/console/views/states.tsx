// What a page shows in place of data. An error, a missing permission and an empty result each have
// their own text, and an empty result is stated only once the other two are ruled out.
import type { ComponentChildren, VNode } from 'preact';
import type { ApiError } from '../api-client/request.ts';
import type { Loaded, Session } from '../api-client/session.ts';
import { can, canRead, type Permission, seesEverything } from '../model/permissions.ts';

interface LoadProps {
  /** Follows "Cannot load", as in `the history`. */
  readonly what: string;
  readonly problem: ApiError | undefined;
}

/** Renders nothing if the last attempt succeeded. */
export function LoadError({ what, problem }: LoadProps): VNode | undefined {
  if (problem === undefined) return undefined;
  const message = problem.message.replace(/\.$/, '');
  return (
    <p class={`state ${problem.status === 403 ? 'muted' : 'unhealthy'}`} role="status">
      {`Cannot load ${what}: ${message}.${problem.isRetryable ? ' Retrying.' : ''}`}
    </p>
  );
}

/** The error if there is one, or else "Loading" until there is a value. */
export function LoadState({ what, value, problem }: LoadProps & Loaded<unknown>): VNode {
  if ((value ?? problem) === undefined) return <Note>Loading</Note>;
  return <LoadError what={what} problem={problem} />;
}

/** For data whose absence (404) is no error. */
export const unlessAbsent = (problem: ApiError | undefined): ApiError | undefined =>
  problem?.status === 404 ? undefined : problem;

const Note = ({ children }: { readonly children: ComponentChildren }): VNode => (
  <p class="state muted" role="status">
    {children}
  </p>
);

const AccessState = ({ session: { access } }: { readonly session: Session }): VNode => (
  <LoadState what="your permissions" {...access} />
);

const subjectOf = ({ hasToken }: Session): string => (hasToken ? 'This token' : 'This browser');

interface ScopeProps {
  readonly session: Session;
  /** '' for all namespaces. */
  readonly namespace: string;
  /** Default: any service. */
  readonly service?: string;
  readonly children: ComponentChildren;
}

/** Renders its children if the user may read the scope. A node responds as if it were empty. */
export function Readable({ session, namespace, service = '', children }: ScopeProps): VNode {
  const { catalogue, access } = session;
  if (namespace === '') return <>{children}</>;
  if (access.value === undefined) {
    const isListed = service
      ? catalogue.service(namespace, service) !== undefined
      : catalogue.namespaces().includes(namespace);
    return isListed ? <>{children}</> : <AccessState session={session} />;
  }
  const { rules } = access.value;
  if (canRead(rules, namespace, service)) return <>{children}</>;
  const scope = canRead(rules, namespace, '') ? `service ${service} in` : 'namespace';
  return <Note>{`${subjectOf(session)} cannot read the ${scope} ${namespace}.`}</Note>;
}

/** Renders its children, which say that the catalogue has nothing, if that is true of the cluster. */
export function Empty({ session, namespace, service, children }: ScopeProps): VNode {
  const { catalogue, liveness, access } = session;
  if (!catalogue.isLoaded) {
    const hasFailed = liveness.kind === 'disconnected' && liveness.allFailed;
    return <Note>{hasFailed ? 'Cannot load the instances. Retrying.' : 'Loading'}</Note>;
  }
  if (access.value === undefined) return <AccessState session={session} />;
  if (service !== undefined || seesEverything(access.value.rules, namespace || '*'))
    return <>{children}</>;
  return <Note>{`Nothing found. ${subjectOf(session)} can read only some services.`}</Note>;
}

interface MissingProps {
  readonly session: Session;
  /** The permissions that the page's actions need. */
  readonly needs: readonly Permission[];
  readonly namespace: string;
  readonly service: string;
}

/** Says why a page offers fewer actions. */
export function MissingPermissions(props: MissingProps): VNode | undefined {
  const { session, needs, namespace, service } = props;
  const missing = needs.filter((one) => !can(session.accessRules, one, namespace, service));
  const scope = namespace === '*' ? '*' : `${namespace}/${service}`;
  if (missing.length === 0) return undefined;
  if (session.access.value === undefined)
    return <LoadError what="your permissions" problem={session.access.problem} />;
  const rule = `${missing.join()}:${scope}`;
  return <Note>{`Some actions are unavailable: ${session.access.value.name} lacks ${rule}.`}</Note>;
}

// Links between views. They are plain anchors, so they can be copied or opened in a new tab.
import type { ComponentChildren, VNode } from 'preact';
import type { Instance } from '../model/messages.ts';
import { type ListRoute, type Route, writeRoute } from '../model/route.ts';

interface LinkProps {
  readonly to: Route;
  readonly current?: boolean;
  readonly children: ComponentChildren;
}

export const Link = ({ to, current = false, children }: LinkProps): VNode => (
  <a href={writeRoute(to)} {...(current ? { 'aria-current': 'page' } : {})}>
    {children}
  </a>
);

export const toService = (namespace: string, name: string): Route => ({
  view: 'service',
  namespace,
  name,
  text: '',
  status: undefined,
  sort: '',
});

export const toHost = (name: string): Route => ({
  view: 'host',
  name,
  text: '',
  status: undefined,
  sort: '',
});

export const toInstance = ({ namespace, instance_id: id }: Instance): Route => ({
  view: 'instance',
  namespace,
  id,
});

/** Links a copy to its original. Renders nothing for any other instance. */
export const CopyOf = ({ instance }: { readonly instance: Instance }): VNode | undefined =>
  instance.copy_of ? (
    <span class="muted copy">
      {' copy of '}
      <Link to={toInstance({ ...instance, instance_id: instance.copy_of })}>
        {instance.copy_of}
      </Link>
    </span>
  ) : undefined;

/** Renders nothing for the default namespace. */
export const Namespace = ({ name }: { readonly name: string }): VNode | undefined =>
  name === 'default' ? undefined : <span class="muted"> in {name}</span>;

export const toList = (view: ListRoute['view'], namespace = ''): Route => ({
  view,
  namespace,
  text: '',
  status: undefined,
  sort: '',
});

interface BreadcrumbProps {
  readonly namespace: string;
  readonly service?: string | undefined;
}

export const Breadcrumb = ({ namespace, service }: BreadcrumbProps): VNode => (
  <p class="path">
    <Link to={toList('services', namespace)}>Services</Link> /{' '}
    {service && [
      <Link key={service} to={toService(namespace, service)}>
        {service}
      </Link>,
      ' /',
    ]}
  </p>
);

interface InstanceLinkProps {
  readonly instance: Instance;
  /** From sharedPrefixes. */
  readonly prefixes: ReadonlyMap<string, number>;
}

export const InstanceLink = ({ instance, prefixes }: InstanceLinkProps): VNode => (
  <ElidedLink to={toInstance(instance)} name={instance.instance_id} prefixes={prefixes} />
);

interface ElidedLinkProps extends Pick<InstanceLinkProps, 'prefixes'> {
  readonly to: Route;
  readonly name: string;
}

/** A link for a table cell. If the name does not fit, its shared prefix is elided first. */
export function ElidedLink({ to, name, prefixes }: ElidedLinkProps): VNode {
  const length = prefixes.get(name) ?? 0;
  return (
    <a class="elided" href={writeRoute(to)} title={name} aria-label={name}>
      {length === 0 ? undefined : <span class="prefix">{name.slice(0, length)}</span>}
      <span>{name.slice(length)}</span>
    </a>
  );
}

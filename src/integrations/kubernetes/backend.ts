// A Rollcall instance as a candidate for an endpoint of a Kubernetes Service.
import { canonicalIp } from '../../shared/model/routing/endpoint.ts';
import { parseCidrs, rangeMatcher } from '../../shared/net/address/address-range.ts';
import { MIRROR_KEY } from '../../shared/model/mirror/mirror-status.ts';
import type { Instance__Output } from '../../shared/schema/gen/rollcall/v1/Instance.ts';
import type { Endpoint } from './objects.ts';

export interface Backend extends Endpoint {
  readonly port: number;
  readonly ports: Readonly<Record<string, number>>;
  /** The instance has failed, and is ready only while the Service has no ready pod. */
  readonly isLastResort?: boolean;
  /** Why an EndpointSlice cannot contain the address; '' if it can. */
  readonly problem: string;
}

/** The instances of one service, by id. */
export type Backends = ReadonlyMap<string, Backend>;

/** One unspecified, loopback or link-local address makes the API server reject a whole slice. */
const isRejected = rangeMatcher(
  parseCidrs([
    '0.0.0.0',
    '127.0.0.0/8',
    '169.254.0.0/16',
    '224.0.0.0/24',
    '::',
    '::1',
    'fe80::/10',
    'ff00::/8',
  ]),
);

/** Undefined for a record of the mirror `name`, and for a service definition's copy of one. */
export function backendOf(instance: Instance__Output, name: string): Backend | undefined {
  const { host, port, ports, zone, status, metadata } = instance;
  if (metadata[MIRROR_KEY] === name) return undefined;
  const ip = canonicalIp(host);
  let problem = '';
  if (ip === undefined) problem = `${host} is not an IP address`;
  else if (isRejected(ip))
    problem = `Kubernetes rejects the loopback or link-local address ${host}`;
  const state = status === 'HEALTHY' ? 'ready' : status === 'DRAINING' ? 'terminating' : 'notReady';
  const isLastResort = instance.condition === 'last_resort';
  return {
    address: ip ?? host,
    state,
    zone,
    port,
    ports,
    problem,
    ...(isLastResort && { isLastResort }),
  };
}

/** True if Kubernetes may be sending traffic to `before` that `now` must not receive. */
export function isWithdrawn(before: Backend, now: Backend | undefined): boolean {
  if (before.state !== 'ready' || before.problem !== '') return false;
  if (now?.state !== 'ready' || now.address !== before.address || now.port !== before.port) {
    return true;
  }
  return Object.entries(before.ports).some(([name, port]) => now.ports[name] !== port);
}

// Requests for the parts of Consul's API that Rollcall does not implement.
import type { RequestListener } from 'node:http';
import { consulError } from './errors.ts';

/** The first path segments of Consul's API. Any other path is unknown to Consul as well. */
const FAMILIES = new Set(
  `acl agent catalog config connect coordinate discovery-chain event exported-services health
  imported-services internal kv namespace namespaces operator partition partitions peering peerings
  query session snapshot status txn`.split(/\s+/),
);

/** Second segments that an error may repeat. Any other one could be an id or a token. */
const SUBFAMILIES = new Set(
  `check connect force-leave gateway-services host ingress join leave members metrics monitor reload
  service token version`.split(/\s+/),
);

export const notImplemented = (route: string): Error =>
  consulError(
    501,
    `Rollcall implements only Consul's service discovery, not ${route}: ` +
      'start the node with --consul-upstream to forward it to Consul',
  );

/** Serves the requests that match no route, with `forward` if there is an upstream. */
export const unsupportedHandler =
  (forward: RequestListener | undefined): RequestListener =>
  (request, response) => {
    const [, family = '', second = ''] = /^\/v1\/([^/?]+)\/?([^/?]*)/.exec(request.url ?? '') ?? [];
    if (!FAMILIES.has(family)) throw consulError(404, 'No such path in the Consul-compatible API');
    if (forward === undefined) {
      const isNamed = ['agent', 'catalog', 'health'].includes(family) && SUBFAMILIES.has(second);
      throw notImplemented(`${request.method ?? ''} /v1/${family}${isNamed ? `/${second}` : ''}`);
    }
    forward(request, response);
  };

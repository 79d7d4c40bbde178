// The samples of DNS. The types require one for each kind of name in both zones.
import { encode, type Question } from 'dns-packet';
import type { ConsulName } from '../../../../src/integrations/dns/consul-names.ts';
import type { ParsedName } from '../../../../src/integrations/dns/zone.ts';
import { defined } from '../../../../src/shared/lib/assert.ts';
import { splitAddress } from '../../../../src/shared/net/address/address.ts';
import { type DnsResponse, queryOf, queryOverUdp } from '../../../support/dns-client.ts';
import { expand, type Fixture } from '../fixture.ts';
import type { Sample } from '../sample.ts';
import { NODE } from './consul.ts';

const TIMEOUT_MS = 30_000;
const WEB = 'web.default.svc.cluster.local';

const resolve = (fixture: Fixture, type: Question['type'], name: string): Promise<DnsResponse> =>
  queryOverUdp(
    splitAddress(fixture.addresses.dns),
    [encode(queryOf(expand(fixture, name), type))],
    TIMEOUT_MS,
  );

const query = (type: Question['type'], name: string, rcode = 'NOERROR'): Sample => ({
  label: `DNS ${type} ${name}`,
  async run(fixture) {
    const response = await resolve(fixture, type, name);
    if (response.rcode !== rcode) throw new Error(`${name}: ${response.rcode}`);
    return { resultBytes: encode(response).length };
  },
});

/** Sets the SRV target of an instance, and the reverse name of the virtual address of `web`. */
async function findNames(fixture: Fixture): Promise<void> {
  const [target] = (await resolve(fixture, 'SRV', WEB)).answers ?? [];
  const [address] = (await resolve(fixture, 'A', WEB.replace('.', '.virtual.'))).answers ?? [];
  const octets = defined(address?.type === 'A' ? address.data : undefined, 'an address').split('.');
  fixture.variables
    .set('TARGET', defined(target?.type === 'SRV' ? target.data.target : undefined, 'a target'))
    .set('REVERSE', `${octets.toReversed().join('.')}.in-addr.arpa`);
}

const NATIVE: Readonly<Record<ParsedName['kind'], readonly Sample[]>> = {
  service: [
    query('A', WEB),
    query('SRV', WEB),
    query('A', 'web.virtual.default.svc.cluster.local'),
  ],
  port: [query('SRV', `_tcp.${WEB}`), query('SRV', `_admin._tcp.${WEB}`, 'NXDOMAIN')],
  instance: [{ ...query('A', '$TARGET'), before: [findNames] }],
  address: [{ ...query('PTR', '$REVERSE'), before: [findNames] }],
  parent: [query('A', 'default.svc.cluster.local')],
  subzone: [query('A', 'svc.cluster.local')],
  server: [query('A', 'ns.cluster.local')],
  zone: [query('SOA', 'cluster.local')],
  unknown: [query('A', 'absent.cluster.local', 'NXDOMAIN')],
  outside: [query('A', 'outside.invalid', 'REFUSED')],
};

const CONSUL: Readonly<Record<ConsulName['kind'], readonly Sample[]>> = {
  service: [query('A', 'web.service.consul'), query('SRV', 'team-0.web.service.consul')],
  node: [query('A', `${NODE}.node.consul`), query('PTR', '1.0.1.127.in-addr.arpa', 'REFUSED')],
  address: [query('A', '7f010001.addr.dc1.consul')],
  parent: [query('A', 'service.consul')],
  otherDatacenter: [query('A', 'web.service.dc2.consul', 'SERVFAIL')],
  server: [query('A', 'ns.consul')],
  zone: [query('SOA', 'consul')],
  unknown: [query('A', 'a.b.c.consul', 'NXDOMAIN')],
  outside: [],
};

export const dnsQueries: readonly Sample[] = [NATIVE, CONSUL].flatMap((zone) =>
  Object.values(zone).flat(),
);

// Timing side channel test: a restricted client alternates requests for hidden and nonexistent
// names, and their latencies are compared.
import { createSocket } from 'node:dgram';
import { encode } from 'dns-packet';
import { splitAddress } from '../../../src/shared/net/address/address.ts';
import { defined } from '../../../src/shared/lib/assert.ts';
import { RegistryClient, TokenSource } from '../../../src/client/index.ts';
import { systemRuntime } from '../../../src/programs/server/system-clock.ts';
import { clientToken } from '../../support/client-credentials.ts';
import { queryOf } from '../../support/dns-client.ts';
import { fetchStatus } from '../../support/grpc-client.ts';
import { percentile } from '../load/closed-loop.ts';
import { openHttp } from '../load/http-connection.ts';
import { createGrant } from '../targets/grants.ts';
import { type Figure, figure, type Workload } from './workload.ts';

/** The client can see only `shop/web`. */
const allow = ['read:shop/web'];
/** Number of instances. Each is registered twice, so that it has a history. */
const instanceCount = 1000;
/** Timeout for a lost response. */
const timeoutMs = 5000;

type Lookup = (name: string) => Promise<unknown>;
interface Probe {
  readonly label: string;
  readonly hidden: string;
  readonly absent: string;
  readonly lookup: Lookup;
}

function dnsClient(address: string): { readonly lookup: Lookup; readonly close: () => void } {
  const { host, port } = splitAddress(address);
  const socket = createSocket('udp4');
  socket.connect(port, host);
  const lookup: Lookup = (name) =>
    new Promise((resolve, reject) => {
      const timer = setTimeout(() => reject(new Error(`no response for ${name}`)), timeoutMs);
      socket.once('message', (response) => {
        clearTimeout(timer);
        resolve(response);
      });
      socket.send(encode(queryOf(`${name}.cluster.local`, 'A')));
    });
  return { lookup, close: () => socket.close() };
}

async function fill(admin: RegistryClient, round: number): Promise<void> {
  for (const [namespace, service_name, count] of [
    ['shop', 'web', 1],
    ['shop', 'hidden', instanceCount],
    ['hidden', 'web', instanceCount],
  ] as const) {
    const common = { namespace, service_name, host: '127.1.0.1', ttl_ms: 600_000 };
    for (const port of [1, 2]) {
      const instances = Array.from({ length: count }, (_, at) => {
        return { ...common, port, instance_id: `${service_name}-${at}` };
      });
      const request_id = `${namespace}-${service_name}-${port}-${round}`;
      await admin.registerBatch({ instances, request_id });
    }
  }
}

const clientOf = (endpoint: string, token: string): RegistryClient =>
  new RegistryClient({
    endpoints: [endpoint],
    runtime: systemRuntime,
    token: new TokenSource({ sourceName: 'bench', from: token }, Date.now),
  });

/** Latency in milliseconds. Errors count as responses here. */
const timed = async (lookup: Lookup, name: string): Promise<number> => {
  const start = performance.now();
  await lookup(name).catch(() => undefined);
  return performance.now() - start;
};

const median = (values: readonly number[]): number =>
  percentile(
    values.toSorted((a, b) => a - b),
    0.5,
  );

/** Interleaves the requests, so that host noise affects both equally. */
async function compare(probes: readonly Probe[], seconds: number): Promise<Figure[]> {
  const times = probes.map(() => ({
    hidden: [] as number[],
    absent: [] as number[],
    slower: 0,
  }));
  const until = performance.now() + seconds * 1000;
  for (let iteration = 0; performance.now() < until; iteration++) {
    for (const [at, { lookup, ...names }] of probes.entries()) {
      const first = iteration % 2 === 0 ? 'hidden' : 'absent';
      const second = iteration % 2 === 0 ? 'absent' : 'hidden';
      const took = {
        [first]: await timed(lookup, names[first]),
        [second]: await timed(lookup, names[second]),
      };
      const { hidden = 0, absent = 0 } = took;
      const all = defined(times[at], 'the timings of a probe');
      all.hidden.push(hidden);
      all.absent.push(absent);
      if (hidden > absent) all.slower += 1;
    }
  }
  return probes.flatMap(({ label }, at) => {
    const { hidden, absent, slower } = defined(times[at], 'the timings of a probe');
    return [
      figure(
        `${label}: hidden, compared with absent`,
        median(hidden) / median(absent),
        'times',
        'lower',
      ),
      figure(
        `${label}: hidden took longer`,
        (slower / hidden.length) * 100,
        '% of samples',
        'lower',
      ),
    ];
  });
}

export const hidden: Workload = {
  name: 'hidden',
  summary: 'timing side channel: not-found latency for hidden and nonexistent names',
  inFlight: [1],
  nodes: 1,
  flags: ['--listen-dns=127.0.0.1:0', '--listen-http=127.0.0.1:0'],
  peers: [],
  tokens: true,
  run: async (target, { seconds, round }) => {
    const address = defined(target.addresses[0], 'a node');
    const admin = clientOf(address, clientToken(address));
    await fill(admin, round);
    const token = await createGrant(address, { name: `guest-${round}`, allow });
    const network = { proof: 'NETWORK', networks: ['127.0.0.1'], allow };
    await createGrant(address, { ...network, name: `dns-${round}` });
    const { members } = await fetchStatus(address, 5000);
    const principal = clientOf(address, token);
    const prefixGrant = { name: `beginning-${round}`, allow: ['read:shop/w*'] };
    const other = clientOf(address, await createGrant(address, prefixGrant));
    const http = openHttp(defined(members[0]?.http_address, 'the HTTP address'), token);
    const dns = dnsClient(defined(await target.dnsServer?.(), 'a DNS server').address);
    const get: Lookup = (path) => http.call('GET', `/v1/${path}`);
    const ofShop = { namespace: 'shop' };
    const probes: readonly Probe[] = [
      {
        label: 'service, gRPC',
        hidden: 'hidden',
        absent: 'absent',
        lookup: (name) => principal.listInstances({ selector: { ...ofShop, services: [name] } }),
      },
      {
        label: 'instance, gRPC',
        hidden: 'hidden-7',
        absent: 'absent-7',
        lookup: (instance_id) => principal.getInstance({ ...ofShop, instance_id }),
      },
      {
        label: 'namespace, gRPC',
        hidden: 'hidden',
        absent: 'absent',
        lookup: (namespace) => principal.listInstances({ selector: { namespace } }),
      },
      {
        label: 'history of a service, gRPC',
        hidden: 'hidden',
        absent: 'absent',
        lookup: (service_name) => principal.history({ ...ofShop, service_name }),
      },
      {
        label: 'history of an instance, with a prefix rule',
        hidden: 'hidden-7',
        absent: 'absent-7',
        lookup: (instance_id) => other.history({ ...ofShop, instance_id }),
      },
      {
        label: 'explain of an instance, with a prefix rule',
        hidden: 'hidden-7',
        absent: 'absent-7',
        lookup: (instance_id) => other.explain({ ...ofShop, instance_id }),
      },
      {
        label: 'service, HTTP',
        hidden: 'services/hidden/instances?namespace=shop',
        absent: 'services/absent/instances?namespace=shop',
        lookup: get,
      },
      {
        label: 'instance, HTTP',
        hidden: 'instances/hidden-7?namespace=shop',
        absent: 'instances/absent-7?namespace=shop',
        lookup: get,
      },
      {
        label: 'namespace, HTTP',
        hidden: 'services?namespace=hidden',
        absent: 'services?namespace=absent',
        lookup: get,
      },
      {
        label: 'service, DNS',
        hidden: 'hidden.shop.svc',
        absent: 'absent.shop.svc',
        lookup: dns.lookup,
      },
      {
        label: 'instance, DNS',
        hidden: 'hidden-7.hidden.shop.addr',
        absent: 'absent-7.absent.shop.addr',
        lookup: dns.lookup,
      },
      { label: 'namespace, DNS', hidden: 'hidden.svc', absent: 'absent.svc', lookup: dns.lookup },
    ];
    const figures = await compare(probes, seconds);
    for (const one of [admin, principal, other, http, dns]) one.close();
    return { void: undefined, figures };
  },
};

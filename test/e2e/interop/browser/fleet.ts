// A realistic fleet on a cluster of its own: 29 services in 3 namespaces, with pod-style IDs, long
// versions, failing and warning checks, and instances without a TTL.
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { pollUntil } from '../../../support/poll.ts';
import { ConsoleFixture, type SampleInstance } from './console-fixture.ts';

const SERVICES = {
  default:
    'api-gateway auth basket catalogue checkout image-resize inventory ledger mail payment recommendations search sessions shipping',
  staging: 'api-gateway auth basket catalogue checkout payment search shipping',
  'data-platform': 'clickhouse etl-scheduler feature-store kafka postgres redis schema-registry',
};
export const LONG_VERSION = '2.15.0-rc1+build.20261224.7d9f8b6';
export const FAILING_ID = 'payment-7d9f8b6c5d-x2k4p';
export const WARNING_ID = 'mail-5c6b7f9d84-w9q2z';
export const FAILURE_BODY = '{"db":"connection pool exhausted"}';
export const RUNBOOK = 'https://wiki.example/runbooks/payment';
export const CRITICAL_OUTPUT =
  'FATAL: remaining connection slots are reserved for non-replication superuser connections';

const TEAMS = ['platform', 'storefront', 'fulfilment', 'observability'];

const hash = (text: string): string => createHash('sha256').update(text).digest('hex');

function podsOf(namespace: string, service: string, row: number): readonly SampleInstance[] {
  const isPayment = service === 'payment';
  const replicaSet = isPayment ? '7d9f8b6c5d' : hash(service).slice(0, 10);
  return Array.from({ length: isPayment ? 11 : 2 + (row % 4) }, (_, position) => ({
    namespace,
    service_name: service,
    instance_id: `${service}-${replicaSet}-${hash(`${namespace}${service}${position}`).slice(0, 5)}`,
    host: `127.0.1.${10 + ((row + position) % 12)}`,
    port: 8000 + row,
    version: isPayment && position < 3 ? LONG_VERSION : `2.${14 - (row % 9)}.${row % 3}`,
    zone: `eu-west-1${'abc'[((row + position) % 12) % 3]}`,
    tags: [
      row % 3 === 0 ? 'grpc' : 'http',
      `team-${TEAMS[row % TEAMS.length]}`,
      ...(isPayment ? ['pci-scope'] : []),
    ],
  }));
}

const pods = Object.entries(SERVICES).flatMap(([namespace, names]) =>
  names.split(' ').flatMap((service, row) => podsOf(namespace, service, row)),
);

/** The first instance of a service in the default namespace. */
const podId = (service: string): string =>
  pods.find(({ service_name: name }) => name === service)?.instance_id ?? '';

/** Instances without a TTL, whose checks probe `port` on this host or are reported. */
function checked(port: number): readonly SampleInstance[] {
  const probed = (path: string, more = {}): object => ({
    host: '127.0.0.1',
    port,
    ttl_ms: 0,
    zone: 'eu-west-1a',
    checks: [
      {
        http: { path, ...more },
        interval_ms: 1000,
        failures_to_unhealthy: 1,
        successes_to_healthy: 1,
      },
    ],
  });
  return [
    {
      service_name: 'payment',
      instance_id: FAILING_ID,
      version: LONG_VERSION,
      metadata: { runbook: RUNBOOK, contact: 'mailto:pay@example.com' },
      ...probed('/healthz', { failure_body_bytes: 200 }),
    },
    {
      service_name: 'mail',
      instance_id: WARNING_ID,
      ...probed('/busy', { warning_statuses: [429] }),
    },
    {
      namespace: 'data-platform',
      service_name: 'postgres',
      instance_id: 'postgres-primary-0',
      host: '127.0.2.5',
      ttl_ms: 0,
      checks: [{ name: 'connections', reported: { ttl_ms: 600_000 } }],
    },
  ];
}

/** Runs `action` once all checks have a result. */
export async function withFleet<T>(
  nodes: number,
  action: (env: ConsoleFixture) => Promise<T>,
): Promise<T> {
  await using server = createServer(({ url }, response) =>
    response.writeHead(url === '/busy' ? 429 : 503).end(FAILURE_BODY),
  );
  await once(server.listen(0, '127.0.0.1'), 'listening');
  await using env = await ConsoleFixture.start(nodes, [
    'ROLLCALL_LISTEN_DNS=127.0.0.1:0',
    'ROLLCALL_DNS_ZONE=corp.internal',
  ]);
  await env.register(pods);
  // Reported checks need a command level that a new cluster reaches a moment after its start.
  const withChecks = checked((server.address() as AddressInfo).port);
  await pollUntil(() => env.register(withChecks).then(() => true), {
    what: 'the checks to be accepted',
    timeoutMs: 30_000,
  });
  const change = (service: string, body: object): Promise<unknown> =>
    env.call('PUT', `/instances/${podId(service)}/status`, body);
  await change('catalogue', { status: 'draining', reason: 'rollout of 2.14.3' });
  await change('search', { maintenance: 'on', reason: 'disk replaced' });
  await env.call('DELETE', `/instances/${podId('shipping')}?reason=scaled+down`);
  await env.call(
    'PUT',
    '/instances/postgres-primary-0/checks/connections?namespace=data-platform',
    { status: 'critical', output: CRITICAL_OUTPUT },
  );
  await pollUntil(
    async () => {
      const history = JSON.stringify(await env.call('GET', '/history'));
      return history.includes('fails (503)') && history.includes('warns (429)');
    },
    { what: 'the results of the probes', timeoutMs: 30_000 },
  );
  return await action(env);
}

/** Adds two outages, a service that was stopped on purpose, and a canary. */
export async function addIncident(env: ConsoleFixture): Promise<void> {
  const failing = { ttl_ms: 0, checks: [{ reported: {}, initial_status: 'critical' }] };
  await env.register([
    ...podsOf('default', 'fraud', 3).map((pod) => Object.assign(pod, failing)),
    { service_name: 'invoice', instance_id: 'invoice-1', host: '127.0.1.10', ttl_ms: 2000 },
    { service_name: 'files', instance_id: 'files-1', host: '127.0.1.10' },
  ]);
  await env.call('DELETE', '/instances/files-1');
  await env.call('PUT', '/definitions/payment', {
    split: [{ selector: { version: LONG_VERSION }, percent: 10 }],
  });
  await pollUntil(
    async () => JSON.stringify(await env.call('GET', '/empty-services')).includes('invoice'),
    { what: 'invoice to expire', timeoutMs: 30_000 },
  );
  await env.call('PUT', '/protection', { protect: 'on' });
}

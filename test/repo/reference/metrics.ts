// Generates the metrics reference from the output of a node and of a proxy. The text format names
// labels only in samples, so the node is given a state in which every metric has a sample.
import { createMetrics } from '../../../src/api/http/metrics.ts';
import { serviceMetrics } from '../../../src/api/http/metrics-services.ts';
import { RequestMetrics } from '../../../src/api/listener/request-metrics.ts';
import type { RegistryNode } from '../../../src/core/ports/registry-node.ts';
import { DnsCounters, dnsMetrics } from '../../../src/integrations/dns/counters.ts';
import { XdsCounters, xdsMetrics } from '../../../src/integrations/xds/counters.ts';
import { metricsServer } from '../../../src/programs/proxy/metrics.ts';
import { systemClock } from '../../../src/programs/server/system-clock.ts';
import { activeId, CAMPAIGN_KEY } from '../../../src/shared/model/election/election.ts';
import { leaseId, MIRROR_SERVICE } from '../../../src/shared/model/mirror/mirror-status.ts';
import { runSteps } from '../../../src/shared/scheduling/time-slicing.ts';
import { defaultLimits } from '../../support/default-limits.ts';
import { listenLocally } from '../../support/free-ports.ts';
import { call, instance, newestLevel, startFixture } from '../../unit/api/grpc/server-fixture.ts';
import { proxyFixture } from '../../unit/programs/proxy/proxy-fixture.ts';
import { code, type Row, table } from './markdown.ts';

/** prom-client defines these, and their set depends on the operating system. */
const PROCESS_METRIC = /^rollcall_(?:process|nodejs)_/;

/** An active instance with an outsider, and the lease of a mirror. */
const INSTANCES = [
  instance({ instance_id: activeId('payment'), metadata: { [CAMPAIGN_KEY]: '1' } }),
  instance({ port: 8081 }),
  instance({
    service_name: MIRROR_SERVICE,
    instance_id: leaseId('west'),
    port: 8082,
    metadata: { state: 'synced' },
  }),
];

/** Adds the values that a healthy node without peers, TLS, backups or a disk does not have. */
function withAllValues(node: RegistryNode): RegistryNode {
  const metrics = node.metrics();
  const service = { namespace: 'default', name: 'payment' };
  const view: Pick<RegistryNode, 'registry' | 'status' | 'metrics' | 'crashLoops'> = {
    registry: node.registry,
    status: () => ({ ...node.status(), diskFreeBytes: 1 }),
    metrics: () => ({
      ...metrics,
      peers: [{ nodeId: 'n2', entries: 0, active: true }],
      certificates: [{ certificate: 'node', expiresAtMs: 1, isDue: false }],
      backups: { ageMs: 1, intervalMs: 1, failures: 0, problem: undefined },
      definitions: { ...metrics.definitions, failovers: [{ ...service, isActive: true }] },
      lastResorts: [{ ...service, instances: 1 }],
      degraded: [{ ...service, failed: 1 }],
    }),
    crashLoops: {
      candidates: () => [{ namespace: service.namespace, serviceName: service.name }],
      get: () => ({ failures: 1, cause: '' }),
    },
  };
  return view as RegistryNode;
}

async function scrapeNode(): Promise<string> {
  await using env = await startFixture();
  await newestLevel(env.node);
  const registry = env.registry();
  for (const one of INSTANCES) await call((done) => registry.Register({ instance: one }, done));
  const requests = new RequestMetrics(() => undefined);
  requests.recorder('grpc', 'Register')('OK', 1);
  const context = {
    node: withAllValues(env.node),
    clock: systemClock,
    version: '1',
    limits: defaultLimits,
    requests,
    integrationMetrics: [dnsMetrics(new DnsCounters()), xdsMetrics(new XdsCounters())],
  };
  return [await createMetrics(context)(), ...runSteps(serviceMetrics(context))].join('');
}

async function scrapeProxy(): Promise<string> {
  await using env = await proxyFixture(() => undefined);
  await using server = metricsServer(env.proxy);
  const response = await fetch(`http://127.0.0.1:${await listenLocally(server)}/metrics`);
  return await response.text();
}

/** Converts the Prometheus text format to a table, sorted by name. */
function tableOf(text: string): string {
  const metrics = text.matchAll(/^# HELP (\S+) (.*)\n# TYPE \1 (\w+)\n(\1.*)?/gm);
  const rows = [...metrics]
    .filter(([, name = '']) => !PROCESS_METRIC.test(name))
    .toSorted(([, one = ''], [, other = '']) => (one < other ? -1 : 1))
    .map(([, name = '', help = '', type = '', sample]): Row => {
      if (sample === undefined)
        throw new Error(`${name} needs a sample in ${import.meta.filename}`);
      const labels = [...sample.matchAll(/(\w+)="/g)].map(([, label = '']) => label);
      const own = labels.filter((label) => label !== 'le');
      return [code(name), type, own.map(code).join(', '), help];
    });
  return table(['metric', 'type', 'labels', 'description'], rows);
}

export const metricsReference = async (): Promise<string> =>
  [
    '### Node metrics',
    tableOf(await scrapeNode()),
    '### Proxy metrics',
    tableOf(await scrapeProxy()),
  ].join('\n\n');

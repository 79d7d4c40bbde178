// npm run suite -- prometheus: a real Prometheus scrapes a cluster as configured in
// cluster/prometheus, and every alert and dashboard query must have a result. Alerts are unit
// tested, and some must fire. Needs prometheus and promtool (Debian: apt install prometheus).
import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parse, stringify } from 'yaml';
import { defined } from '../../../../src/shared/lib/assert.ts';
import { activeId, CAMPAIGN_KEY } from '../../../../src/shared/model/election/election.ts';
import { cliCommand } from '../../../support/deployment/deployment.ts';
import { tempDir } from '../../../support/disposable.ts';
import { httpAddressesOf } from '../../../support/http-addresses.ts';
import { freePorts } from '../../../support/free-ports.ts';
import { connectAs } from '../../../support/own-connection.ts';
import { ProcessCluster } from '../../../support/process-cluster.ts';
import { repositoryRoot } from '../../../support/repository-root.ts';
import { SpawnedProgram } from '../../../support/spawned-program.ts';
import { scenario } from '../../../support/scenario.ts';
import { dashboardQueries, ruleQueries, untestedAlerts } from './queries.ts';
import { Prometheus } from './server.ts';

interface Settings {
  global: { scrape_interval: string; evaluation_interval?: string };
  rule_files: string[];
  scrape_configs: [
    { static_configs: [{ targets: string[] }] },
    { http_sd_configs: [{ url: string; refresh_interval?: string }] },
  ];
}

const folder = join(repositoryRoot(), 'cluster', 'prometheus');

/** The repository's configuration, adapted to the local nodes and with short intervals. */
function settingsFor(addresses: readonly string[]): string {
  const settings = parse(readFileSync(join(folder, 'prometheus.yml'), 'utf8')) as Settings;
  const [nodes, services] = settings.scrape_configs;
  settings.global.scrape_interval = '1s';
  settings.global.evaluation_interval = '1s';
  settings.rule_files = ['rules.yml'];
  nodes.static_configs[0].targets = [...addresses];
  const [discovery] = services.http_sd_configs;
  discovery.url = discovery.url.replace('127.0.0.1:7402', defined(addresses[0], 'a node runs'));
  discovery.refresh_interval = '1s';
  return stringify(settings);
}

async function send(method: string, address: string, path: string, body?: object): Promise<void> {
  const content = body === undefined ? {} : { body: JSON.stringify(body) };
  const response = await fetch(`http://${address}/v1${path}`, { method, ...content });
  if (!response.ok) throw new Error(`${method} ${path}: ${await response.text()}`);
}

/** A node stands in for a service with metrics. */
async function generateTraffic(
  addresses: readonly string[],
  grpcAddress: string,
): Promise<Disposable> {
  const [first = '', second = ''] = addresses;
  const [host = '', port = ''] = second.split(':');
  const fields = { service_name: 'payment', host, port: Number(port), ttl_ms: 600_000 };
  const metadata = { metrics_path: '/metrics' };
  await send('POST', first, '/register', { ...fields, instance_id: 'p1', metadata });
  await send('POST', first, '/register', { ...fields, instance_id: 'p2' });
  await send('PUT', first, '/heartbeat/p1');
  await send('PUT', first, '/definitions/checkout', { failover: ['payment'] });
  // It sends no heartbeats, and so becomes a last resort.
  await send('POST', first, '/register', {
    ...fields,
    service_name: 'ledger',
    instance_id: 'l1',
    port: 1,
    ttl_ms: 5000,
  });
  const connection = await connectAs('l1', grpcAddress);
  // Three of its four instances fail a check that is never reported, and stay registered.
  const checks = [{ reported: { ttl_ms: 5000 }, initial_status: 'PASSING' }];
  const instances = [2, 3, 4, 5].map((n) => ({
    ...fields,
    service_name: 'search',
    instance_id: `s${n}`,
    port: n,
    checks: n === 2 ? [] : checks,
  }));
  await send('POST', first, '/register/batch', { instances });
  // One active instance is in a crash loop, and another has an outsider.
  const leaseOf = (name: string) => ({
    ...fields,
    service_name: name,
    instance_id: activeId(name),
    port: 6,
    metadata: { [CAMPAIGN_KEY]: '1' },
  });
  for (let n = 0; n < 3; n++) {
    await send('POST', first, '/register', leaseOf('billing'));
    await send('DELETE', first, '/instances/billing:active?reason=lease_failed:crashed');
  }
  await send('POST', first, '/register', leaseOf('mail'));
  await send('POST', first, '/register', {
    ...fields,
    service_name: 'mail',
    instance_id: 'm1',
    port: 7,
  });
  return connection;
}

const firing = (alert: string, labels = ''): string =>
  `ALERTS{alertstate="firing", alertname="Rollcall${alert}", ${labels}}`;

/** A service loses all of its instances and recovers, and then a node fails. */
async function checkAlerts(
  prometheus: Prometheus,
  { nodes }: ProcessCluster,
  [first = '']: readonly string[],
): Promise<void> {
  const payment = firing('ServiceUnavailable', 'namespace="default", service="payment"');
  for (const alert of [payment, firing('NoFailureTolerance'), firing('BackupTooOld')]) {
    if ((await prometheus.countSeries(alert)) > 0) throw new Error(`${alert} fires too early`);
  }
  await prometheus.untilData(firing('CrashLoop', 'service="billing"'));
  await prometheus.untilData(firing('ElectionOutsider', 'service="mail"'));
  for (const id of ['p1', 'p2']) await send('DELETE', first, `/instances/${id}`);
  await prometheus.untilData(`count(${payment}) == 1`);
  await send('POST', first, '/register', {
    service_name: 'payment',
    host: '127.0.0.1',
    port: 1,
    instance_id: 'p3',
  });
  await prometheus.untilData(`absent(${payment})`);
  await defined(nodes.at(-1), 'a node runs').kill();
  await prometheus.untilData(`count(${firing('NoFailureTolerance')}) == 1`);
}

async function checkAll(): Promise<string> {
  using temp = tempDir('prometheus');
  const flags = ['--listen-http', '127.0.0.1:0', '--backup-dir', join(temp.path, 'backups')];
  await using cluster = await ProcessCluster.start({ flags, startWithinMs: 60_000 });
  const addresses = await httpAddressesOf(cluster);
  using resources = new DisposableStack();
  resources.use(await generateTraffic(addresses, cluster.endpoints[0] ?? ''));
  await using west = await ProcessCluster.start({ nodes: 1, startWithinMs: 60_000 });
  const clusters = `--from ${west.endpoints.join()} --endpoints ${cluster.endpoints.join()}`;
  using _ = new SpawnedProgram(cliCommand(`mirror rollcall --name west ${clusters}`));
  const text = await (await fetch(`http://${addresses[0]}/metrics`)).text();
  execFileSync('promtool', ['check', 'metrics'], {
    input: text,
    stdio: ['pipe', 'pipe', 'pipe'],
  });
  execFileSync('promtool', ['check', 'rules', join(folder, 'rules.yml')], { stdio: 'pipe' });
  const alertTests = join(repositoryRoot(), 'test/e2e/interop/prometheus/alert-tests.yml');
  execFileSync('promtool', ['test', 'rules', alertTests], { stdio: 'pipe' });
  const untested = untestedAlerts(folder, alertTests);
  if (untested.length > 0) throw new Error(`alert-tests.yml lacks ${untested.join(', ')}`);
  // The unit tests cover the waiting periods, so the real alerts need not wait for them.
  const rules = readFileSync(join(folder, 'rules.yml'), 'utf8');
  writeFileSync(join(temp.path, 'rules.yml'), rules.replaceAll(/for: \w+$/gm, 'for: 2s'));
  writeFileSync(join(temp.path, 'prometheus.yml'), settingsFor(addresses));
  const [port = 0] = await freePorts(1);
  await using prometheus = await Prometheus.start(temp.path, port);
  const queries = [...ruleQueries(folder), ...dashboardQueries(folder)];
  const discovered = 'up{job="services", service="payment", instance="p1"} == 1';
  for (const query of ['count(up{job="rollcall"} == 1) == 3', discovered, ...queries]) {
    await prometheus.untilData(query);
  }
  const unexpected = await prometheus.countSeries('up{job="services", instance!="p1"}');
  if (unexpected > 0) throw new Error('an instance without a metrics_path was scraped');
  await checkAlerts(prometheus, cluster, addresses);
  return `${queries.length} queries of alerts and dashboard have data, and alerts fire`;
}

scenario('metrics, alerts and dashboard', checkAll);

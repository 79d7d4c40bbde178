// /metrics: the Prometheus text format, and how values change with activity.
import { beforeAll, expect, test } from 'vitest';
import { disposeAfterAll } from '../../../support/hooks.ts';
import { pollUntil } from '../../../support/poll.ts';
import { startHttpFixture } from './http-fixture.ts';

const ADDRESSES = 'rollcall_virtual_addresses{kind="all"}';
const CAPACITY = 4096 * 254;

const http = disposeAfterAll(await startHttpFixture());
beforeAll(async () => {
  // Wait for the last command that the node proposes by itself at startup.
  await pollUntil(async () => (await scrape()).get(ADDRESSES) === CAPACITY, {
    what: 'the range of virtual addresses',
  });
});

/** The value of each line, by name and labels. */
async function scrape(): Promise<ReadonlyMap<string, number>> {
  const { status, text } = await http.fetch('/metrics');
  expect(status).toBe(200);
  const lines = text.split('\n').filter((line) => line !== '' && !line.startsWith('#'));
  return new Map(
    lines.map((line) => {
      const [, name = '', value] = /^(.*) (\S+)$/.exec(line) ?? [];
      return [name, Number(value)];
    }),
  );
}

test('uses the Prometheus text format, with the prefix rollcall_ on every name', async () => {
  const { headers, text } = await http.fetch('/metrics');
  expect(headers.get('content-type')).toBe('text/plain; version=0.0.4; charset=utf-8');
  expect(text.endsWith('\n') && !text.endsWith('\n\n')).toBe(true);
  const names = [...(await scrape()).keys()];
  expect(names.length).toBeGreaterThan(60);
  expect(names.filter((name) => !name.startsWith('rollcall_'))).toEqual([]);
});

test('only counters end in _total, and all of them do', async () => {
  const { text } = await http.fetch('/metrics');
  const types = [...text.matchAll(/^# TYPE (\S+) (\S+)$/gm)];
  const misnamed = types.filter(
    ([, name = '', type]) => name.endsWith('_total') !== (type === 'counter'),
  );
  expect(misnamed.map(([line]) => line)).toEqual([]);
});

test('reports the identity and status of the node', async () => {
  const now = await scrape();
  expect(now.get('rollcall_build_info{version="9.9.9",cluster="rollcall",node="n1"}')).toBe(1);
  for (const name of ['ready', 'leader', 'leader_known', 'members']) {
    expect([name, now.get(`rollcall_${name}`)]).toEqual([name, 1]);
  }
  expect(now.get('rollcall_problems')).toBe(0);
  expect(now.get('rollcall_leader_changes_total')).toBe(1);
});

test('values are current at the time of the scrape', async () => {
  const before = await scrape();
  const instance = { instance_id: 'a', service_name: 'payment', host: '10.0.0.1', port: 80 };
  await http.send('POST', '/register', instance);
  await http.send('PUT', '/heartbeat/a');
  await http.send('PUT', '/heartbeat/a');
  const between = await scrape();
  await http.send('DELETE', '/instances/a');
  const after = await scrape();
  const delta = (name: string): number => (after.get(name) ?? 0) - (before.get(name) ?? 0);
  expect(between.get('rollcall_instances')).toBe(1);
  expect(between.get('rollcall_leases')).toBe(1);
  expect(between.get('rollcall_virtual_addresses{kind="taken"}')).toBe(1);
  expect(between.get('rollcall_services_without_virtual_address')).toBe(0);
  expect(after.get('rollcall_instances')).toBe(0);
  expect(delta('rollcall_writes_total{outcome="applied"}')).toBe(2);
  expect(delta('rollcall_heartbeats_total')).toBe(2);
  expect(delta('rollcall_removals_total{reason="deregistered"}')).toBe(1);
  expect(delta('rollcall_removals_total{reason="ttl_expired"}')).toBe(0);
  expect(delta('rollcall_commit_duration_seconds_count')).toBe(2);
  expect(delta('rollcall_commit_duration_seconds_bucket{le="+Inf"}')).toBe(2);
  expect(delta('rollcall_commit_duration_seconds_sum')).toBeGreaterThan(0);
  expect(delta('rollcall_log_write_duration_seconds_count')).toBeGreaterThanOrEqual(2);
  expect(after.get('rollcall_event_loop_delay_seconds_count')).toBeGreaterThan(0);
  expect([...after.keys()].filter((name) => name.includes('eventloop'))).toEqual([]);
});

const countOf = (service: string, status: string): string =>
  `rollcall_service_instances{namespace="default",service="${service}",status="${status}"}`;

test('counts instances by service and status, also for a service that has none', async () => {
  const instance = { instance_id: 'c', service_name: 'cart', host: '10.0.0.1', port: 80 };
  await http.send('POST', '/register', instance);
  await http.send('PUT', '/v1/definitions/standby', { failover: ['absent'] });
  const before = await scrape();
  await http.send('DELETE', '/instances/c');
  const after = await scrape();
  expect(before.get(countOf('cart', 'healthy'))).toBe(1);
  expect(before.get(countOf('cart', 'unhealthy'))).toBe(0);
  expect(after.get(countOf('cart', 'healthy'))).toBe(0);
  expect(after.get(countOf('standby', 'healthy'))).toBe(0);
  expect(after.get('rollcall_services_omitted')).toBe(0);

  await using limited = await startHttpFixture({ env: http.env, limits: { metricsServices: 1 } });
  const { text } = await limited.fetch('/metrics');
  expect(text.match(/^rollcall_service_instances\{.*"cart"/gm)).toHaveLength(4);
  expect(text.match(/^rollcall_service_instances/gm)).toHaveLength(4);
  expect(text).toMatch(/^rollcall_services_omitted [1-9]/m);
  await using disabled = await startHttpFixture({ env: http.env, limits: { metricsServices: 0 } });
  expect((await disabled.fetch('/metrics')).text).not.toContain('rollcall_service_instances');
});

test('a node without a leader reports no instance counts, which could be outdated', async () => {
  await using member = await startHttpFixture({ members: 3 });
  const hasCounts = async (): Promise<boolean> =>
    (await member.fetch('/metrics')).text.includes('rollcall_service_instances');
  await pollUntil(hasCounts, { what: 'instance counts' });
  member.env.network.partition('n1 | n2 n3');
  // The node may lose its leader more than once, because messages can still be in flight.
  await pollUntil(async () => !(await hasCounts()), { what: 'no counts' });
  expect(member.env.node.status().caughtUp).toBe(true);
});

// The address, SRV and PTR records of services and their instances.
import { describe, expect, test } from 'vitest';
import type { CommandBody, Deregister } from '../../../../src/core/registry/index.ts';
import { disposeAfterAll } from '../../../support/hooks.ts';
import { pollUntil } from '../../../support/poll.ts';
import { deregister, setStatus } from '../../core/registry/fixtures.ts';
import { newestLevel } from '../../api/grpc/server-fixture.ts';
import { startDnsFixture } from './dns-fixture.ts';

const dns = disposeAfterAll(await startDnsFixture());

const PAYMENT = 'payment.default.svc.cluster.local';

test('a service resolves to the addresses of its instances, and SRV adds their ports', async () => {
  await dns.register('a', { host: '10.0.0.1', port: 8080, weight: 7 });
  await dns.register('b', { host: '2001:db8::5', port: 8081 });
  await dns.register('c', { host: 'pay.example', port: 8082 });

  const a = await dns.query(PAYMENT, 'A');
  expect(a).toMatchObject({ id: 4711, rcode: 'NOERROR', flag_aa: true, flag_rd: true });
  expect(a.answers).toMatchObject([{ name: PAYMENT, type: 'A', ttl: 5, data: '10.0.0.1' }]);
  const aaaa = await dns.query(PAYMENT, 'AAAA');
  expect(aaaa.answers).toMatchObject([{ type: 'AAAA', data: '2001:db8::5' }]);

  const srv = await dns.query(PAYMENT, 'SRV');
  const named = expect.stringMatching(/^[a-z0-9]{11}\.payment\.default\.addr\.cluster\.local$/);
  expect(srv.answers).toMatchObject([
    { type: 'SRV', ttl: 5, data: { priority: 0, weight: 7, port: 8080, target: named } },
    { type: 'SRV', data: { weight: 100, port: 8081, target: named } },
    { type: 'SRV', data: { weight: 100, port: 8082, target: 'pay.example' } },
  ]);
  const targets = (srv.answers ?? []).map((answer) =>
    answer.type === 'SRV' ? answer.data.target : '',
  );
  expect(srv.additionals).toMatchObject([
    { name: targets[0], type: 'A', data: '10.0.0.1' },
    { name: targets[1], type: 'AAAA', data: '2001:db8::5' },
  ]);
  const target = await dns.query(targets[0] ?? '', 'A');
  expect(target.answers).toMatchObject([{ data: '10.0.0.1' }]);
});

test('an instance without a port has address records, but no SRV record', async () => {
  await newestLevel(dns.env.node);
  const origin = { source: 'consul', agent: '', details: '' };
  await dns.register('w1', { serviceName: 'worker', host: '10.0.0.1', port: 0, origin });
  await dns.register('w2', { serviceName: 'worker', host: 'shop_worker_2', port: 80 });
  const name = 'worker.default.svc.cluster.local';
  expect((await dns.query(name, 'A')).answers).toMatchObject([{ data: '10.0.0.1' }]);
  expect((await dns.query(name, 'SRV')).answers).toMatchObject([
    { data: { port: 80, target: 'shop_worker_2' } },
  ]);
});

test('named ports have their own SRV names, and the main port has an underscore name', async () => {
  const serviceName = 'ports';
  await dns.register('p1', { serviceName, port: 80, ports: new Map([['admin', 9000]]) });
  await dns.register('p2', { serviceName, port: 81 });
  const portsAt = async (name: string): Promise<readonly unknown[]> => {
    const { answers } = await dns.query(`${name}.ports.default.svc.cluster.local`, 'SRV');
    return (answers ?? []).map((answer) => (answer.type === 'SRV' ? answer.data.port : answer));
  };
  expect(await portsAt('_admin._tcp')).toEqual([9000]);
  expect(await portsAt('_tcp')).toEqual([80, 81]);
});

test('a service may be named like a special label of the zone', async () => {
  for (const [at, name] of ['virtual', 'addr', 'svc', 'cluster'].entries()) {
    await dns.register(`odd-${name}`, {
      serviceName: name,
      namespace: name,
      host: `10.0.2.${at}`,
    });
    const { answers } = await dns.query(`${name}.${name}.svc.cluster.local`, 'SRV');
    const target = answers?.[0]?.type === 'SRV' ? answers[0].data.target : '';
    expect((await dns.query(target, 'A')).answers).toMatchObject([{ data: `10.0.2.${at}` }]);
  }
});

const hasAddress = (service: string): boolean =>
  dns.env.node.registry.virtualIps.of('default', service) !== undefined;

describe('the virtual address of a service', () => {
  test('has its own name and a PTR record, even if a service is called virtual', async () => {
    const admin = new Map([['admin', 9000]]);
    await dns.register('v1', { serviceName: 'steady', port: 80, ports: admin });
    await pollUntil(() => hasAddress('steady'), { what: 'an address' });
    const { address = '' } = dns.env.node.registry.virtualIps.of('default', 'steady') ?? {};
    const name = 'steady.virtual.default.svc.cluster.local';
    expect((await dns.query(name, 'A')).answers).toMatchObject([{ data: address }]);
    expect(await dns.query(name, 'SRV')).toMatchObject({
      answers: [{ data: { port: 80, target: name } }],
      additionals: [{ name, data: address }],
    });
    const port = await dns.query(`_admin._tcp.${name}`, 'SRV');
    expect(port.answers).toMatchObject([{ data: { port: 9000, target: name } }]);
    const reverse = `${address.split('.').toReversed().join('.')}.in-addr.arpa`;
    expect((await dns.query(reverse, 'PTR')).answers).toMatchObject([
      { name: reverse, data: name },
    ]);

    // The name is an empty non-terminal until a service called virtual exists. That service's port
    // names are then below it too.
    const step = 'virtual.default.svc.cluster.local';
    expect(await dns.query(step, 'A')).toMatchObject({ rcode: 'NOERROR', answers: [] });
    await dns.register('v2', { serviceName: 'virtual', host: '10.0.5.1', port: 81, ports: admin });
    const serves = async (): Promise<boolean> => (await dns.query(step, 'A')).answers?.length === 1;
    await pollUntil(serves, { what: 'the service called virtual' });
    const own = await dns.query(`_admin._tcp.${step}`, 'SRV');
    expect(own.additionals).toMatchObject([{ data: '10.0.5.1' }]);
  });

  test('remains after the last instance deregisters', async () => {
    await dns.register('v3', { serviceName: 'brief' });
    await pollUntil(() => hasAddress('brief'), { what: 'an address' });
    await write(deregister('v3'));
    const name = 'brief.virtual.default.svc.cluster.local';
    expect((await dns.query(name, 'A')).answers).toHaveLength(1);
  });

  test('keeps its ancestor names in a namespace without instances (RFC 8020)', async () => {
    const namespace = 'emptied';
    await dns.register('v4', { namespace });
    const { virtualIps } = dns.env.node.registry;
    await pollUntil(() => virtualIps.hasAnyIn(namespace), {
      what: 'an address',
    });
    await write({ ...(deregister('v4') as Deregister), namespace });
    const codes = ['payment.virtual.emptied', 'virtual.emptied', 'emptied', 'payment.emptied'].map(
      async (name) => (await dns.query(`${name}.svc.cluster.local`, 'A')).rcode,
    );
    expect(await Promise.all(codes)).toEqual(['NOERROR', 'NOERROR', 'NOERROR', 'NXDOMAIN']);
  });

  test.for([
    ['1.0.64.127.in-addr.arpa', 'NXDOMAIN'],
    ['x.1.0.64.127.in-addr.arpa', 'NXDOMAIN'],
    ['01.0.64.127.in-addr.arpa', 'NXDOMAIN'],
    ['0.64.127.in-addr.arpa', 'NOERROR'],
    ['64.127.in-addr.arpa', 'NOERROR'],
  ] as const)('%s is %s with the SOA of its reverse zone (RFC 2308)', async ([name, rcode]) => {
    const data = { mname: 'ns.cluster.local', rname: 'hostmaster.cluster.local', minimum: 1 };
    const authorities = [{ type: 'SOA', name: '64.127.in-addr.arpa', data }];
    expect(await dns.query(name, 'PTR')).toMatchObject({ rcode, answers: [], authorities });
  });

  test.for([
    ['1.0.64.127.in-addr.arpa', 'NXDOMAIN'],
    ['1.2.0.192.in-addr.arpa', 'REFUSED'],
    ['127.in-addr.arpa', 'REFUSED'],
    ['none.virtual.default.svc.cluster.local', 'NXDOMAIN'],
  ] as const)('%s is not assigned: %s', async ([name, rcode]) => {
    expect(await dns.query(name, 'PTR')).toMatchObject({ rcode, answers: [] });
  });
});

test('instances that share an address yield one record, and the order is stable per client', async () => {
  const hosts = ['10.0.3.1', '10.0.3.1', '10.0.3.2', '10.0.3.3'];
  for (const [at, host] of hosts.entries()) {
    await dns.register(`s${at}`, { serviceName: 'shared', host, port: 80 + at });
  }
  const { answers } = await dns.query('shared.default.svc.cluster.local', 'A');
  const first = (answers ?? []).map((answer) => 'data' in answer && answer.data);
  expect(first).toHaveLength(3);
  expect(new Set(first)).toEqual(new Set(['10.0.3.1', '10.0.3.2', '10.0.3.3']));
  expect((await dns.query('shared.default.svc.cluster.local', 'A')).answers).toEqual(answers);
});

const write = (body: CommandBody) =>
  dns.env.node.writes.execute(body, { requestId: '', actor: '', from: '' });

describe('only healthy instances are listed', () => {
  const name = 'leaving.default.svc.cluster.local';
  const hosts = async (): Promise<number> => (await dns.query(name, 'A')).answers?.length ?? 0;
  const until = (count: number, what: string): Promise<void> =>
    pollUntil(async () => (await hosts()) === count, { what });

  test('a draining instance is omitted, and the name exists until the last instance deregisters', async () => {
    await dns.register('l1', { serviceName: 'leaving', host: '10.0.4.1' });
    await dns.register('l2', { serviceName: 'leaving', host: '10.0.4.2' });
    expect(await hosts()).toBe(2);
    const srv = await dns.query(name, 'SRV');
    const targets = (srv.additionals ?? []).map((additional) => additional.name);

    await write(setStatus('l1', { lifecycle: 'draining' }));
    await until(1, 'the draining instance to be left out');
    expect(await dns.query(targets[0] ?? '', 'A')).toMatchObject({ rcode: 'NOERROR', answers: [] });
    await write(setStatus('l2', { maintenance: true, force: true }));
    await until(0, 'the one in maintenance to be left out');
    expect((await dns.query(name, 'A')).rcode).toBe('NOERROR');
    await write(deregister('l1'));
    await write(deregister('l2'));
    await pollUntil(async () => (await dns.query(name, 'A')).rcode === 'NXDOMAIN', {
      what: 'the service to be unknown',
    });
    await dns.register('l1', { serviceName: 'leaving', host: '10.0.4.1' });
    await until(1, 'the service to be back');
  });
});

// DNS availability: the server waits for its node to be ready, answers without a quorum, and
// recovers from a thread crash.
import { expect, test } from 'vitest';
import { pollUntil } from '../../../support/poll.ts';
import { startDnsFixture } from './dns-fixture.ts';

const PAYMENT = 'payment.default.svc.cluster.local';

test('a node keeps answering without a quorum, and reports a failure while stopping', async () => {
  await using dns = await startDnsFixture({ members: 3 });
  await dns.register('a', { host: '10.0.0.1' });
  const { node } = dns.env;
  // A follower can acknowledge a forwarded write before it has applied it.
  const isApplied = (): boolean => node.registry.get('default', 'a') !== undefined;
  await pollUntil(isApplied, { what: 'n1 to apply the registration' });
  dns.env.network.partition('n1 | n2 n3');
  await pollUntil(() => node.status().leaderId === '', { what: 'no leader' });
  expect((await dns.query(PAYMENT, 'A')).answers).toMatchObject([{ data: '10.0.0.1' }]);

  await node.stop({ graceMs: 0 });
  expect(await dns.query(PAYMENT, 'A')).toMatchObject({ rcode: 'SERVFAIL', answers: [] });
  const { queries } = dns.counters.read();
  expect(queries.filter(([, , count]) => count > 0)).toEqual([
    ['A', 'NOERROR', 1],
    ['A', 'SERVFAIL', 1],
  ]);
});

test('a crashed thread is restarted on the same port', async () => {
  await using dns = await startDnsFixture();
  await dns.register('a', { host: '10.0.0.1' });
  dns.crashThread();
  const restarted = (): boolean => dns.logged.some(({ event }) => event === 'dns_thread_restarted');
  await pollUntil(restarted, { what: 'another thread' });
  expect(dns.logged).toMatchObject([{ event: 'dns_thread_ended' }, {}]);
  expect((await dns.query(PAYMENT, 'A')).answers).toMatchObject([{ data: '10.0.0.1' }]);
});

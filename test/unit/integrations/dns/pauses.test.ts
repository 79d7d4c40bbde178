// What DNS returns after its thread has not run for a while.
import { expect, test } from 'vitest';
import { systemClock } from '../../../../src/programs/server/system-clock.ts';
import type { Clock } from '../../../../src/core/ports/ports.ts';
import { FakeClock } from '../../../support/fake-clock.ts';
import { startDnsFixture } from './dns-fixture.ts';

async function start() {
  const time = new FakeClock();
  const clock: Clock = {
    ...systemClock,
    now: () => time.now(),
    after: (delayMs, callback) => time.after(delayMs, callback),
  };
  const dns = await startDnsFixture({ clock });
  await dns.register('a', { host: '127.0.0.1' });
  const rcode = async (): Promise<string> =>
    (await dns.query('payment.default.svc.cluster.local', 'A')).rcode;
  await expect.poll(rcode).toBe('NOERROR');
  return Object.assign(dns, { time, rcode });
}

test('a time without queries, or a short pause, fails no query', async () => {
  await using dns = await start();
  await dns.time.advance(60_000);
  expect(await dns.rcode()).toBe('NOERROR');
  await dns.time.jump(3000);
  expect(await dns.rcode()).toBe('NOERROR');
});

test.for(['spend', 'jump'] as const)(
  'queries fail for 3 s after a longer pause, whether they precede the timer or not: %s',
  async (pause) => {
    await using dns = await start();
    await dns.time[pause](3001);
    expect(await dns.rcode()).toBe('SERVFAIL');
    await dns.time.advance(2999);
    expect(await dns.rcode()).toBe('SERVFAIL');
    await dns.time.advance(1);
    expect(await dns.rcode()).toBe('NOERROR');
  },
);

// How quickly changes appear in DNS. The server runs on a manual clock, so host load does not
// affect the results.
import { afterAll, beforeAll, expect, test } from 'vitest';
import { systemClock } from '../../../../src/programs/server/system-clock.ts';
import type { CommandBody } from '../../../../src/core/registry/index.ts';
import { deregister, setStatus } from '../../core/registry/fixtures.ts';
import { FakeClock } from '../../../support/fake-clock.ts';
import { type DnsFixture, startDnsFixture } from './dns-fixture.ts';

/** The bound documented in docs/guides/dns.md. */
const MAX_LAG_MS = 100;

const time = new FakeClock();
let wakes = 0;
let dns: DnsFixture;
const after = (delayMs: number, callback: () => void) =>
  time.after(delayMs, () => {
    wakes++;
    callback();
  });

beforeAll(async () => {
  const clock = { now: () => time.now(), unixNow: () => time.unixNow(), after };
  dns = await startDnsFixture({ clock: { ...systemClock, ...clock } });
});
afterAll(() => dns[Symbol.asyncDispose]());

/** Returns the current RCODE and addresses. */
async function lookUp(name: string): Promise<string> {
  const query = () => dns.query(`${name}.default.svc.cluster.local`, 'A');
  // Query twice, so that the second answer reflects every update sent before the first.
  await query();
  const { rcode, answers = [] } = await query();
  return [rcode, ...answers.map((answer) => (answer.type === 'A' ? answer.data : ''))].join(' ');
}

const write = (body: CommandBody) =>
  dns.env.node.writes.execute(body, { requestId: '', actor: '', from: '' });
const add = (service: string, id: string, host: string) => () =>
  dns.register(id, { serviceName: service, host });

test('an idle DNS server sleeps', async () => {
  await time.advance(1000);
  expect(wakes).toBeLessThan(3);
});

test.for([
  ['a first instance', 'first', [], add('first', 'f', '10.0.0.1'), 'NXDOMAIN', 'NOERROR 10.0.0.1'],
  [
    'a draining instance',
    'drains',
    [add('drains', 'd', '10.0.0.2')],
    () => write(setStatus('d', { lifecycle: 'draining' })),
    'NOERROR 10.0.0.2',
    'NOERROR',
  ],
  [
    'removal of the last instance',
    'last',
    [add('last', 'l', '10.0.0.3')],
    () => write(deregister('l')),
    'NOERROR 10.0.0.3',
    'NXDOMAIN',
  ],
  [
    'an address change',
    'moves',
    [add('moves', 'm', '10.0.0.4')],
    add('moves', 'm', '10.0.0.5'),
    'NOERROR 10.0.0.4',
    'NOERROR 10.0.0.5',
  ],
] as const)('%s is reflected within the bound', async ([, name, before, change, old, fresh]) => {
  for (const step of before) await step();
  await time.advance(MAX_LAG_MS);
  expect(await lookUp(name)).toBe(old);
  await change();
  // The answer is still cached: the thread does not consult the node for each query.
  expect(await lookUp(name)).toBe(old);
  await time.advance(MAX_LAG_MS);
  expect(await lookUp(name)).toBe(fresh);
});

test('a change is reflected within the bound in a large service that changes constantly', async () => {
  const ids = Array.from({ length: 1200 }, (_, at) => `c${at}`);
  await Promise.all(ids.map((id) => dns.register(id, { serviceName: 'crowd', host: '10.0.1.1' })));
  for (let at = 0; at < 20; at++) {
    await dns.register('c0', { serviceName: 'crowd', host: `10.0.2.${at}` });
    await time.advance(MAX_LAG_MS);
    expect(await lookUp('crowd')).toContain(`10.0.2.${at}`);
    await time.advance(at);
  }
});

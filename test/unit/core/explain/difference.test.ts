// Readable summaries of changes to an instance.
import { expect, test } from 'vitest';
import { describeDiff } from '../../../../src/core/explain/difference.ts';
import type { CommandBody } from '../../../../src/core/registry/index.ts';
import { newSession, put, subset } from '../registry/definitions/definition-fixture.ts';
import {
  checkOf,
  deregister,
  register,
  sessionOf,
  setStatus,
  silence,
  verdict,
  verdicts,
} from '../registry/fixtures.ts';

/** Applies the commands and returns the summary of the last one. */
function summarize(...commands: readonly CommandBody[]): string {
  const session = sessionOf({}, undefined, 5);
  for (const body of commands) session.apply(body);
  const change = session.groups.at(-1)?.changes[0];
  return describeDiff(change?.before, change?.after);
}

const first = register({
  tags: ['a', 'b'],
  metadata: new Map([
    ['team', 'x'],
    ['old', '1'],
  ]),
});
const checks = [checkOf('tcp')];

test.for<readonly [string, ...CommandBody[]]>([
  ['registered at 10.0.0.1:8080', first],
  ['registered at [fd00::1]:8080', register({ host: 'fd00::1' })],
  ['removed, was healthy at 10.0.0.1:8080', first, deregister('a')],
  ['address 10.0.0.2:81, was 10.0.0.1:8080', register(), register({ host: '10.0.0.2', port: 81 })],
  [
    'tag c added, tag a removed, metadata new=2 added, metadata team y, was x, metadata old removed',
    first,
    register({
      tags: ['b', 'c'],
      metadata: new Map([
        ['team', 'y'],
        ['new', '2'],
      ]),
    }),
  ],
  ['zone z, was none, weight 50, was 100', register(), register({ weight: 50, zone: 'z' })],
  ['moved from payments', register(), register({ serviceName: 'orders' })],
  ['in maintenance, now unhealthy', register(), setStatus('a', { maintenance: true })],
  ['reported draining, now draining', register(), setStatus('a', { lifecycle: 'draining' })],
  ['missed heartbeats, now unhealthy', register(), silence(['a', 1, true])],
  [
    'check "tcp" fails (connection refused), checked by n2, now unhealthy',
    register({ checks }),
    verdicts(verdict('a', 1, 'unhealthy')),
  ],
  [
    'check "tcp" passes, checked by n2, now healthy',
    register({ checks }),
    verdicts(verdict('a', 1, 'unhealthy')),
    verdicts(verdict('a', 1, 'healthy')),
  ],
  ['checks tcp, was none, now starting', register(), register({ checks })],
])('%s', ([expected, ...commands]) => {
  expect(summarize(...commands)).toBe(expected);
});

test('omits the weight that a split derives from a new status', () => {
  const session = newSession();
  for (const instanceId of ['a', 'b']) session.apply(register({ serviceName: 'web', instanceId }));
  session.apply(register({ serviceName: 'web', instanceId: 'c', version: 'v2' }));
  session.apply(put(session.registry, { split: [subset('v2', 10)] }));
  session.apply(setStatus('a', { maintenance: true }));
  const change = session.groups.at(-1)?.changes.find(({ after }) => after?.instanceId === 'a');
  expect(describeDiff(change?.before, change?.after)).toBe(
    'in maintenance, now unhealthy, in the split of web',
  );
});

test('truncates a long summary', () => {
  const tags = Array.from({ length: 64 }, (_, at) => `${at}`.repeat(60));
  const metadata = new Map(tags.map((tag) => [tag, tag]));
  expect(summarize(register(), register({ tags, metadata })).length).toBeLessThan(510);
});

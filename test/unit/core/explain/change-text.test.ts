// Explanations for removed instances, and for instances in maintenance.
import { expect, test } from 'vitest';
import { attributionText, removalText } from '../../../../src/core/explain/change-text.ts';
import { EMPTY_HTTP_TARGET } from '../../../../src/core/registry/index.ts';
import { checkOf, register, sessionOf, verdict, verdicts } from '../registry/fixtures.ts';

test('a check that caused a removal keeps the label it had while failing', () => {
  const target = { ...EMPTY_HTTP_TARGET, path: '/up', method: 'GET' };
  const http = checkOf('http', { target });
  const session = sessionOf({}, undefined, 5);
  session.apply(register({ checks: [http], ttlMs: 0 }));
  const failed = { check: 'http', output: '503', sinceMs: 0, checkedAtMs: 0 };
  session.apply(verdicts(verdict('a', 1, 'unhealthy', failed)));
  const before = session.registry.get('default', 'a');
  const change = { instanceId: 'a', reason: 'checks_failed', actor: 'node n1', from: '', atMs: 0 };
  expect(removalText({ ...change, before, after: undefined } as never, 5000)).toBe(
    'a was removed by node n1 5 s ago (00:00:00 UTC), because its check /up failed (503)',
  );
});

test.for([
  [['host_maintenance', 'separate_maintenance: bad-disk'], 'op1', ': "bad-disk"'],
  [['host_maintenance: reboot', 'separate_maintenance'], 'op1', ''],
  [['corrupt', 'separate_maintenance'], 'op0', ': "corrupt"'],
  [['host_maintenance', 'checks_failed'], 'op0', ': "host_maintenance"'],
] as const)('maintenance after %j is attributed to %s', ([reasons, actor, quoted]) => {
  const changes = reasons.map((reason, at) => {
    const [before, after] = [{ maintenance: at > 0 }, { maintenance: true }];
    return { reason, actor: `op${at}`, from: '', atMs: 0, before, after };
  });
  expect(attributionText(changes.toReversed() as never, 'maintenance', 5000)).toBe(
    `, set by ${actor} 5 s ago (00:00:00 UTC)${quoted}`,
  );
});

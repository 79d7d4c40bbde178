// Explanations for removed instances.
import { expect, test } from 'vitest';
import { removalText } from '../../../../src/core/explain/change-text.ts';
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

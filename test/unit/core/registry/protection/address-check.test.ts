// The check `_address` in the state machine.
import { expect, test } from 'vitest';
import { explainService } from '../../../../../src/core/explain/explanation.ts';
import { shortReason } from '../../../../../src/core/explain/instance-sentence.ts';
import { runSteps } from '../../../../../src/shared/scheduling/time-slicing.ts';
import type { CheckStatus } from '../../../../../src/core/registry/index.ts';
import { PROTECTION_LEVEL } from '../../../../../src/shared/model/levels/replay-levels.ts';
import {
  ADDRESS_CHECK,
  LIVENESS_CHECK,
  TTL_EXPIRED,
} from '../../../../../src/shared/model/health/condition.ts';
import { newSession } from '../definitions/definition-fixture.ts';
import { verdict, verdicts } from '../fixtures.ts';
import { container, Protected } from './protection-fixture.ts';

/** Returns the reason of the change. */
function record(web: Protected, check: string, status: CheckStatus): string | undefined {
  const generation = web.registry.get('default', 'a')?.generation ?? 0;
  const output = check === LIVENESS_CHECK ? TTL_EXPIRED : '';
  const { group } = web.session.apply(
    verdicts(verdict('a', generation, status, { check, output })),
  );
  return group?.changes[0]?.reason;
}

test.for([ADDRESS_CHECK, LIVENESS_CHECK])(
  'a failure of %s ends the probation of a container, protected or not',
  (check) => {
    for (const web of [new Protected(), new Protected(newSession())]) {
      web.add('a', container);
      expect([record(web, check, 'unhealthy'), web.serving()]).toEqual(['address_reused', '']);
      const [failed] = web.registry.records();
      expect(failed && shortReason(failed)).toMatch(/^without (?:a confirmed address|reports)/);
    }
  },
);

test('a last resort ends when the leader withdraws the confirmation', () => {
  const web = new Protected();
  web.add('a', container);
  record(web, ADDRESS_CHECK, 'healthy');
  record(web, LIVENESS_CHECK, 'unhealthy');
  expect(web.serving()).toBe('a*');
  expect([record(web, ADDRESS_CHECK, 'warning'), web.serving()]).toEqual(['address_reused', '']);
});

test('a published port needs no confirmation', () => {
  const web = new Protected();
  web.add('a', { ...container, metadata: new Map() });
  record(web, LIVENESS_CHECK, 'unhealthy');
  const { health } = web.registry.get('default', 'a') ?? {};
  expect([health?.checks.length, health?.failure?.kind]).toEqual([1, 'failed']);
});

test('entries of the previous level replay as before', () => {
  const web = new Protected(newSession(PROTECTION_LEVEL));
  web.apply({ kind: 'setProtection', isOn: true, lastResortMs: 0 });
  web.add('a', container);
  record(web, LIVENESS_CHECK, 'unhealthy');
  expect(web.serving()).toBe('a*');
});

test('explain blames the absent agent, and omits the probe of a lost address', async () => {
  const web = new Protected();
  web.add('a', container);
  const explain = () =>
    explainService(
      {
        registry: web.registry,
        view: undefined,
        nowMs: 0,
        run: async (steps) => runSteps(steps),
        changes: async () => [],
        heartbeatMs: async () => undefined,
        checkOverdueMs: async () => 0,
      },
      'default',
      web.registry.get('default', 'a')?.serviceName ?? '',
    );
  record(web, ADDRESS_CHECK, 'healthy');
  record(web, LIVENESS_CHECK, 'unhealthy');
  web.apply(web.findings(['a'], 'accepts'));
  expect((await explain()).reasons[0]?.sentence).toContain('accepts connections');
  record(web, ADDRESS_CHECK, 'unhealthy');
  const explanation = await explain();
  expect(explanation).toMatchObject({
    state: 'down',
    cause: '1 without reports from rollcall agent',
    remedy: expect.stringMatching(/^Start rollcall agent/),
  });
  expect(JSON.stringify(explanation)).not.toMatch(/accepts connections|_address/);
});

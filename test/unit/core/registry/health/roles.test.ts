// G27: a check that selects a role starts no last resort, and other failures of a check still do.
import { expect, test } from 'vitest';
import { EVIDENCE_LEVEL } from '../../../../../src/shared/model/levels/replay-levels.ts';
import { stateNote } from '../../../../../src/core/explain/state-note.ts';
import { defined } from '../../../../../src/shared/lib/assert.ts';
import { sessionOf } from '../fixtures.ts';
import { checked, Protected, TTL_MS as CYCLE_MS } from '../protection/protection-fixture.ts';

/** `a` is the primary, and `b` has given `response` for `forMs`. */
function withStandby(response: string, forMs: number, web = new Protected()): Protected {
  web.add('a b', checked);
  web.respond('a', '200');
  web.respond('b', response);
  web.advance(forMs);
  return web;
}

test.for([
  ['503', '503', ''],
  ['429', '429', ''],
  ['NOT_SERVING', 'NOT_SERVING', ''],
  ['200, but the body lacks the expected text', '200, but the body lacks the expected text', ''],
  ['404', '404', 'a*'],
  ['401', '401', 'a*'],
  ['500', '503', 'a*'],
  ['connection refused', '503', 'a*'],
  ['connection refused', 'connection refused', 'a*'],
  ['503', 'timed out after 5000 ms', 'a*'],
] as const)(
  'with a standby that gives %s, a primary that gives %s leaves "%s"',
  ([standby, primary, left]) => {
    const web = withStandby(standby, CYCLE_MS + 1);
    web.respond('a', primary);
    expect(web.serving()).toBe(left);
  },
);

test('a failure within one check cycle of the other shows no role', () => {
  const web = withStandby('503', CYCLE_MS);
  web.respond('a', '503');
  expect(web.serving()).toBe('a*');
});

test('a demotion has its own reason and explanation, and the instance is then a standby', () => {
  const web = withStandby('503', CYCLE_MS + 1);
  const { group } = web.session.apply(web.responses(['a'], '503'), { registryTimeMs: web.nowMs });
  expect(group?.changes.map(({ reason }) => reason)).toEqual(['demoted']);
  expect(stateNote(defined(web.registry.get('default', 'a'), 'a record'), true)).toContain(
    'selects a role',
  );
  web.respond('b', '200');
  web.advance(CYCLE_MS + 1);
  web.respond('b', '503');
  expect(web.serving()).toBe('');
});

test('a last resort ends when the failed primary returns as a standby', () => {
  const web = withStandby('503', CYCLE_MS + 1);
  web.respond('a', 'timed out after 5000 ms');
  web.advance(CYCLE_MS);
  web.respond('a', '503');
  expect(web.serving()).toBe('');
});

test.for([
  ['404', 600_000, 'c*'],
  ['503', 45_000, 'c*'],
  ['503', 45_001, ''],
] as const)(
  'a fault that gives %s on another instance every %i ms leaves "%s"',
  ([response, everyMs, left]) => {
    const web = new Protected();
    web.add('a b c', checked);
    web.respond('a b c', '200');
    for (const id of ['a', 'b', 'c']) {
      web.advance(everyMs);
      web.respond(id, response);
    }
    expect(web.serving()).toBe(left);
  },
);

test('an instance that recovers only briefly from a shared fault is no primary', () => {
  const web = withStandby('503', 10 * CYCLE_MS);
  web.respond('a', '404');
  web.respond('a', '200');
  web.advance(CYCLE_MS);
  web.respond('a', '503');
  expect(web.serving()).toBe('a*');
});

test('at level 21, a demoted primary is a last resort', () => {
  const session = sessionOf();
  session.registry.raiseLevel(EVIDENCE_LEVEL);
  const web = new Protected(session);
  web.apply({ kind: 'setProtection', isOn: true, lastResortMs: 0 });
  withStandby('503', CYCLE_MS + 1, web).respond('a', '503');
  expect(web.serving()).toBe('a*');
});

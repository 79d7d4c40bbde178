// A team gets no control over another team's instances by copying them, and is not named to it.
import { expect, test } from 'vitest';
import type { Definition } from '../../../../../src/core/registry/index.ts';
import { defined } from '../../../../../src/shared/lib/assert.ts';
import { fixtureOf } from '../access-fixture.ts';
import { put, subset } from '../definitions/definition-fixture.ts';
import { register, selectorOf, sessionOf, setStatus } from '../fixtures.ts';
import { Protected } from './protection-fixture.ts';

const GRANTS = {
  reader: 'all:default/b read:default/web operate:other/*',
  operator: 'all:default/b operate:default/w*',
};
const SELECTOR = { selector: selectorOf({ services: ['web'] }) };

/** Only `b` is protected. It has a copy of `a`, the only instance of `web`. */
function copying(author: string, rules: Partial<Definition>, level = 21) {
  const web = new Protected(sessionOf({}, undefined, level));
  web.add('a', { version: 'v1' });
  const { send } = fixtureOf(GRANTS, web.session);
  const protection = { isOn: true, lastResortMs: 86_400_000 };
  const define = (name: string): unknown =>
    send(name, put(web.registry, { name: 'b', protection, ...rules }));
  define(author);
  web.advance(0);
  expect(web.serving('b')).toBe('a@b');
  return { web, send, define, record: () => defined(web.registry.get('default', 'a'), 'a') };
}

test.for([
  ['reader', 21, false],
  ['reader', 20, true],
  ['operator', 21, true],
  ['bootstrap', 21, true],
] as const)('a definition by %s at level %i guards the original: %s', ([author, level, guards]) => {
  for (const rules of [SELECTOR, { failover: ['web'] }]) {
    const { web, send, record } = copying(author, rules, level);
    const { protection } = web.registry;
    expect(protection.retains(record(), true)).toBe(guards);
    expect(protection.emptiedWithout([record()]).some((one) => one.isRejected)).toBe(guards);
    expect(send('bootstrap', setStatus('a', { maintenance: true })).kind).toBe(
      guards ? 'wouldEmpty' : 'statusSet',
    );
  }
  const { web, send } = copying(author, { failover: ['web'] }, level);
  expect(send('bootstrap', put(web.registry, { name: 'web', split: [subset('v1', 0)] })).kind).toBe(
    guards ? 'wouldEmpty' : 'definitionWritten',
  );
});

test('an unchanged put takes the permissions of its client', () => {
  const { web, define, record } = copying('reader', SELECTOR);
  define('bootstrap');
  expect(web.registry.protection.retains(record(), true)).toBe(true);
});

test('a copy shares the last resort of its original, but cannot keep it registered', () => {
  const { web, send, record } = copying('reader', SELECTOR);
  send('bootstrap', { kind: 'setProtection', isOn: true, lastResortMs: 0 });
  web.miss('a');
  expect([web.serving('b'), web.registry.protection.mustKeep(record())]).toEqual(['a@b*', true]);
  send('bootstrap', { kind: 'endLastResort', namespace: 'default', name: 'web' });
  expect(web.registry.protection.mustKeep(record())).toBe(false);
});

test.for(['127.0.0.2', '127.0.0.9'])(
  'a claim of an address from %s is anonymous in other namespaces',
  (from) => {
    const web = new Protected();
    const address = { host: '127.0.0.2', port: 1 };
    web.add('a', address);
    const { as } = fixtureOf({ bank: 'all:bank/*' }, web.session);
    web.miss('a');
    const { group } = web.session.apply(register({ namespace: 'bank', ...address }), {
      ...as('bank'),
      actor: 'bank',
      from,
    });
    expect(group?.changes).toMatchObject([{ actor: 'bank' }, { actor: '', from: '' }]);
  },
);

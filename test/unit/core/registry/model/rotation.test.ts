// Which tokens of a rotated grant are valid, and until when.
import { expect, test } from 'vitest';
import { defined } from '../../../../../src/shared/lib/assert.ts';
import {
  type ChangeGrant,
  loadGrant,
  requiredLevel,
  storeGrant,
} from '../../../../../src/core/registry/index.ts';
import { at, bootstrapGrant, fixtureOf, makeGrant } from '../access-fixture.ts';
import { sessionOf } from '../fixtures.ts';

const FIRST = 'digest of web';
const rotation = (digest: string, overlapMs: number): ChangeGrant => ({
  kind: 'changeGrant',
  name: 'web',
  rules: undefined,
  expiresAtMs: undefined,
  token: { digest, overlapMs },
});

function start() {
  const fixture = fixtureOf({ web: 'register:*' }, sessionOf({}, undefined, 20));
  return {
    ...fixture,
    rotate: (
      unixTimeMs: number,
      digest: string,
      overlapMs: number,
      more: Partial<ChangeGrant> = {},
    ) => fixture.send('bootstrap', { ...rotation(digest, overlapMs), ...more }, { unixTimeMs }),
    expiries: (...digests: string[]) =>
      digests.map((digest) => fixture.registry.grants.byDigest(digest)?.expiresAtMs),
  };
}

test('a second rotation neither invalidates nor extends the first token', () => {
  const { rotate, expiries, registry } = start();
  expect(requiredLevel(rotation('b', 1))).toBe(20);
  rotate(10, 'b', 100);
  rotate(20, 'c', 100);
  expect(expiries(FIRST, 'b', 'c')).toEqual([110, 120, 0]);
  const grant = defined(registry.grants.byName('web'), 'the grant');
  expect(loadGrant('web', storeGrant(grant))).toEqual(grant);
  const log = registry.grants.changes({ name: '', sinceMs: 0, beforeRevision: Infinity, limit: 9 });
  expect(JSON.stringify(log)).not.toContain(FIRST);
});

test('an overlap can be extended and ended, but an expired token is never revived', () => {
  const { rotate, expiries } = start();
  rotate(10, 'b', 100);
  rotate(20, 'c', 100);
  rotate(115, '', 100);
  expect(expiries(FIRST, 'b', 'c')).toEqual([undefined, 215, 0]);
  rotate(116, '', 0, { expiresAtMs: 120 });
  expect(expiries('b', 'c')).toEqual([undefined, 120]);
  rotate(130, 'd', 100, { expiresAtMs: 900 });
  expect(expiries('c', 'd')).toEqual([undefined, 900]);
});

test('without an overlap, a write that a lagging node has authenticated is rejected', () => {
  const { rotate, as, apply, send } = start();
  const before = as('web');
  rotate(10, 'b', 100);
  expect(apply(at('a', 'web'), before).result.kind).toBe('registered');
  rotate(20, 'c', 0);
  expect(apply(at('b', 'web'), before).result.kind).toBe('unknownCaller');
  expect(send('web', at('b', 'web')).kind).toBe('registered');
});

test('revocation and recovery invalidate previous tokens too', () => {
  const { rotate, expiries, send, apply } = start();
  rotate(10, 'b', 100);
  rotate(10, 'c', 100, { name: 'bootstrap' });
  send('bootstrap', { kind: 'revokeGrant', name: 'web' });
  apply({ ...bootstrapGrant, purpose: 'rebootstrap', credential: { kind: 'token', digest: 'd' } });
  expect(new Set(expiries(FIRST, 'b', 'c', 'digest of bootstrap'))).toEqual(new Set([undefined]));
});

test('a grant without a token, a token in use and a ninth previous token are rejected', () => {
  const { rotate, send } = start();
  send('bootstrap', makeGrant('cert', 'read:*', { credential: { kind: 'certificate' } }));
  expect(rotate(1, 'b', 9, { name: 'cert' })).toMatchObject({ why: 'noToken' });
  expect(rotate(1, 'digest of bootstrap', 9)).toMatchObject({ why: 'tokenReused' });
  for (let index = 0; index < 8; index++) expect(rotate(1, `t${index}`, 9).kind).toBe('granted');
  expect(rotate(1, 'last', 9)).toMatchObject({ why: 'tooManyTokens' });
  expect(rotate(1, 'last', 0).kind).toBe('granted');
});

// An issued grant never exceeds or outlives its issuer.
import { expect, test } from 'vitest';
import { type ChangeGrant, requiredLevel } from '../../../../../src/core/registry/index.ts';
import { parseRules, ruleText } from '../../../../../src/shared/input/access-rules.ts';
import { at, fixtureOf, makeGrant } from '../access-fixture.ts';
import { sessionOf } from '../fixtures.ts';

const SHOP = 'all,delegate:shop/* read,delegate:default/ledger read:default/audit';

function teams() {
  const grants = { shop: SHOP, bank: 'all,delegate:bank/*', plain: 'all:shop/*' };
  const fixture = fixtureOf(grants, sessionOf({}, undefined, 20));
  fixture.send('shop', makeGrant('cart', 'register:shop/cart read:default/ledger'));
  return fixture;
}

const change = (name: string, allow?: string, expiresAtMs?: number): ChangeGrant => ({
  kind: 'changeGrant',
  name,
  rules: allow === undefined ? undefined : parseRules('allow', [allow]),
  expiresAtMs,
});
const rotate = (name: string): ChangeGrant => ({
  ...change(name),
  token: { digest: `new ${name}`, overlapMs: 0 },
});

test('delegate is explicit, and needs level 20', () => {
  expect(parseRules('allow', [SHOP]).map(ruleText).join(' ')).toBe(SHOP);
  expect(requiredLevel(makeGrant('shop', SHOP))).toBe(20);
  expect(() => parseRules('allow', ['all,delegate:*'])).toThrow('has no effect with operate:*');
  expect(teams().send('plain', makeGrant('x', 'read:shop/cart')).kind).toBe('denied');
});

test.for([
  ['all:shop/web* read:default/ledger', { kind: 'granted' }],
  ['read:*', { permission: 'delegate' }],
  ['backup:*', { permission: 'delegate' }],
  ['read:shop*/cart', { permission: 'delegate', resource: 'shop*/cart' }],
  ['read:shop/a read:default/audit', { permission: 'delegate', resource: 'default/audit' }],
  ['register:default/ledger', { permission: 'register', resource: 'default/ledger' }],
  ['delegate:shop/cart', { why: 'notIssuable' }],
] as const)('issuing %s gives %j, and so does a change to it', ([allow, result]) => {
  const { send } = teams();
  expect(send('shop', makeGrant('x', allow))).toMatchObject(result);
  expect(send('shop', change('cart', allow))).toMatchObject(result);
});

test.for([{ kind: 'certificate' }, { kind: 'network', ranges: ['10.0.0.0/8'] }] as const)(
  'a $kind grant cannot be issued',
  (credential) => {
    const result = teams().send('shop', makeGrant('x', 'read:shop/*', { credential }));
    expect(result).toMatchObject({ why: 'notIssuable' });
  },
);

test('a team manages only what it issued', () => {
  const { send } = teams();
  const attempts = [
    ['bank', 'cart'],
    ['cart', 'cart'],
    ['shop', 'shop'],
    ['shop', 'plain'],
    ['shop', 'bootstrap'],
  ] as const;
  for (const [client, name] of attempts) {
    for (const body of [
      change(name, undefined, 5),
      rotate(name),
      { kind: 'revokeGrant', name } as const,
    ])
      expect([client, body, send(client, body).kind]).toEqual([client, body, 'denied']);
  }
  send('bootstrap', change('plain', undefined, 5));
  expect(send('shop', makeGrant('plain', 'read:shop/*'), { unixTimeMs: 6 })).toMatchObject({
    why: 'taken',
  });
  expect(send('shop', rotate('cart')).kind).toBe('granted');
  expect(send('shop', { kind: 'revokeGrant', name: 'cart' })).toMatchObject({ existed: true });
});

test('an administrator cannot make a grant exceed its issuer', () => {
  const { send } = teams();
  expect(send('bootstrap', change('cart', 'read:*'))).toMatchObject({ why: 'exceedsIssuer' });
  expect(send('bootstrap', change('shop', 'all,delegate:shop/*'))).toMatchObject({
    why: 'neededByIssued',
  });
  expect(send('bootstrap', change('shop', 'all:shop/* read:*')).kind).toBe('granted');
  expect(send('shop', rotate('cart')).kind).toBe('denied');
});

test('issued grants survive the rotation of their issuer, but not its revocation', () => {
  const { send, registry, as, apply } = teams();
  send('bootstrap', rotate('shop'));
  const cart = as('cart');
  expect(apply(at('a', 'cart', 'shop'), cart).result.kind).toBe('registered');
  send('bootstrap', { kind: 'revokeGrant', name: 'shop' });
  expect(apply(at('b', 'cart', 'shop'), cart).result.kind).toBe('unknownCaller');
  expect(registry.grants.all().map(({ name }) => name)).toEqual(['bank', 'bootstrap', 'plain']);
  const query = { name: 'cart', sinceMs: 0, beforeRevision: Infinity, limit: 1 };
  expect(registry.grants.changes(query)).toMatchObject([{ name: 'shop', issued: ['cart'] }]);
});

test('issued grants follow the expiry of their issuer, and do not pass to its successor', () => {
  const { send, registry } = teams();
  const expiries = () =>
    ['cart', 'brief', 'late'].map((name) => registry.grants.byName(name)?.expiresAtMs);
  send('shop', makeGrant('brief', 'read:shop/*', { expiresAtMs: 50 }));
  send('bootstrap', change('shop', undefined, 100));
  send('shop', makeGrant('late', 'read:shop/*'));
  expect(send('shop', change('brief', undefined, 101))).toMatchObject({ why: 'outlivesIssuer' });
  expect(expiries()).toEqual([100, 50, 100]);
  send('bootstrap', change('shop', undefined, 200));
  expect(expiries()).toEqual([200, 50, 200]);
  send('bootstrap', change('shop', undefined, 40));
  expect(expiries()).toEqual([40, 40, 40]);
  send('bootstrap', makeGrant('shop', SHOP), { unixTimeMs: 40 });
  expect(expiries()).toEqual([undefined, undefined, undefined]);
});

test('an issuer is limited to 2,000 rules', () => {
  const { send } = teams();
  const allow = Array.from({ length: 50 }, (_, index) => `read:bank/s${index}`).join(' ');
  for (let index = 0; index < 40; index++)
    expect(send('bank', makeGrant(`b${index}`, allow)).kind).toBe('granted');
  expect(send('bank', makeGrant('x', 'read:bank/*'))).toMatchObject({ why: 'issuerFull' });
  expect(send('bank', rotate('b0')).kind).toBe('granted');
  expect(send('shop', makeGrant('x', 'read:shop/*')).kind).toBe('granted');
});

// Authorization in the state machine: commands are checked against the grants as of their log
// entry, and hidden instances appear not to exist.
import { describe, expect, test } from 'vitest';
import type { Revision } from '../../../../../src/shared/lib/ids.ts';
import type { CommandBody } from '../../../../../src/core/registry/index.ts';
import { parseRules } from '../../../../../src/shared/input/access-rules.ts';
import { at, bootstrapGrant, grantOf, LEVEL, makeGrant, fixtureOf } from '../access-fixture.ts';
import { deregister, expire, NONE, registerBatch, rev, sessionOf, setStatus } from '../fixtures.ts';

const inNamespace = (body: CommandBody, namespace: string): CommandBody =>
  ({ ...body, namespace }) as CommandBody;

describe('access control', () => {
  test('is off until the bootstrap grant exists, and applies from the next entry', () => {
    const session = sessionOf({}, undefined, LEVEL);
    expect(session.apply(at('a', 'web')).result.kind).toBe('registered');
    expect(session.registry.grants.enabled).toBe(false);
    const before = session.registry.revision;
    const { result, group } = session.apply(bootstrapGrant);
    expect([result, group]).toEqual([
      { kind: 'granted', revision: before + 1 },
      { revision: before + 1, changes: [] },
    ]);
    expect(session.registry.grants.enabled).toBe(true);
    const denial = { kind: 'unknownCaller', revision: before + 1 };
    for (const body of [at('a', 'web'), at('b', 'web'), deregister('a'), deregister('x')]) {
      expect(session.apply(body).result).toEqual(denial);
      expect(session.registry.resultIfUnchanged(body)).toEqual(denial);
    }
    expect(session.apply(bootstrapGrant).result).toMatchObject({
      kind: 'notGranted',
      why: 'alreadyBootstrapped',
    });
  });

  test('does not apply to commands issued by the cluster itself', () => {
    const { send, apply } = fixtureOf({ web: 'register:default/web' });
    const { revision } = send('web', at('a', 'web'));
    expect(apply(expire(['a', revision])).result).toMatchObject({ kind: 'expired', count: 1 });
  });

  test('replacing a lost bootstrap token invalidates the old one', () => {
    const { apply, registry, send } = fixtureOf({});
    const lost = registry.grants.byName('bootstrap')?.number;
    const credential = { kind: 'token', digest: 'another' } as const;
    expect(apply({ ...bootstrapGrant, credential, purpose: 'rebootstrap' }).result.kind).toBe(
      'granted',
    );
    expect(registry.grants.byDigest('digest of bootstrap')).toBeUndefined();
    expect(registry.grants.byNumber(lost ?? NONE)).toBeUndefined();
    expect(apply(at('a', 'web'), { grant: lost ?? NONE }).result.kind).toBe('unknownCaller');
    expect(send('bootstrap', at('a', 'web')).kind).toBe('registered');
  });

  test('two grants cannot have the same token from level 12 on', () => {
    const { send, registry } = fixtureOf({ first: 'read:*' });
    registry.raiseLevel(12);
    const credential = { kind: 'token', digest: 'digest of first' } as const;
    const result = send('bootstrap', { ...makeGrant('second', 'read:*'), credential });
    expect(result).toMatchObject({ kind: 'notGranted', why: 'taken' });
    expect(registry.grants.byDigest(credential.digest)?.name).toBe('first');
  });

  test('a retry replaces the credential that the client never received', () => {
    const { send, registry } = fixtureOf({});
    const made = makeGrant('ci', 'read:*', { requestId: 'r' });
    send('bootstrap', made);
    const credential = { kind: 'token', digest: 'second' } as const;
    expect(send('bootstrap', { ...made, credential }).kind).toBe('granted');
    expect(registry.grants.byDigest('second')?.name).toBe('ci');
    expect(registry.grants.byDigest('digest of ci')).toBeUndefined();
    const other = { ...made, requestId: 'other' };
    expect(send('bootstrap', other)).toMatchObject({ kind: 'notGranted', why: 'taken' });
    // The name of an expired grant can be reused.
    const expired = makeGrant('old', 'read:*', { expiresAtMs: 1000 });
    send('bootstrap', expired);
    const again = makeGrant('old', 'read:*');
    expect(send('bootstrap', again, { unixTimeMs: 999 }).kind).toBe('notGranted');
    expect(send('bootstrap', again, { unixTimeMs: 1000 }).kind).toBe('granted');
  });

  test('managing grants requires operate on everything', () => {
    const { send } = fixtureOf({ some: 'operate:default/* all:other/*', all: 'operate:*' });
    const request: readonly CommandBody[] = [
      makeGrant('x', 'read:*'),
      { kind: 'changeGrant', name: 'x', rules: undefined, expiresAtMs: 5 },
      { kind: 'revokeGrant', name: 'x' },
    ];
    const denial = { kind: 'denied', permission: 'operate', resource: '*' };
    for (const body of request) expect(send('some', body)).toMatchObject(denial);
    expect(request.map((body) => send('all', body).kind)).toEqual([
      'granted',
      'granted',
      'revoked',
    ]);
    expect(send('all', { kind: 'revokeGrant', name: 'x' })).toMatchObject({ existed: false });
  });
});

const denied = (permission: string, resource: string): object => ({
  kind: 'denied',
  permission,
  resource,
});

const removal = (id: string): CommandBody => inNamespace(deregister(id), 'shop');

const draining = (id: string): CommandBody =>
  inNamespace(setStatus(id, { lifecycle: 'draining' }), 'shop');

const maintain = (id: string): CommandBody =>
  inNamespace(setStatus(id, { maintenance: true }), 'shop');

describe('a permission', () => {
  const grants = {
    web: 'register,deregister:shop/web*',
    reader: 'read:shop/*',
    remover: 'deregister:shop/web',
    operator: 'operate:shop/web',
    other: 'all:other/*',
  };

  test('to register applies only in its scope, and is checked for every item of a batch', () => {
    const { send } = fixtureOf(grants);
    expect(send('web', at('a', 'web-1', 'shop')).kind).toBe('registered');
    expect(send('web', at('a', 'pay', 'shop'))).toMatchObject(denied('register', 'shop/pay'));
    for (const name of ['reader', 'remover', 'operator', 'other']) {
      expect(send(name, at('b', 'web', 'shop'))).toMatchObject(denied('register', 'shop/web'));
    }
    const both = [
      { instanceId: 'x', serviceName: 'web', namespace: 'shop' },
      { instanceId: 'y', serviceName: 'pay', namespace: 'shop' },
    ];
    expect(send('web', registerBatch(...both))).toMatchObject(denied('register', 'shop/pay'));
    expect(send('web', inNamespace(deregister('x'), 'shop'))).toMatchObject({ existed: false });
  });

  test('is also required for the instance that a registration replaces', () => {
    const { send, registry } = fixtureOf({ ...grants, seer: 'register:shop/web read:shop/pay' });
    send('bootstrap', at('a', 'pay', 'shop'));
    const hidden = denied('register', 'shop/web under this instance_id');
    expect(send('web', at('a', 'web', 'shop'))).toMatchObject(hidden);
    expect(send('web', { ...at('a', 'web', 'shop'), ifAbsent: true } as CommandBody)).toMatchObject(
      hidden,
    );
    const seen = denied('register', 'shop/pay, which has this instance_id');
    expect(send('seer', at('a', 'web', 'shop'))).toMatchObject(seen);
    expect(registry.get('shop', 'a')?.serviceName).toBe('pay');
  });

  test('to deregister treats a hidden instance as nonexistent', () => {
    const { send, registry } = fixtureOf(grants);
    send('bootstrap', at('a', 'web', 'shop'));
    send('bootstrap', at('b', 'pay', 'shop'));
    const revision = registry.revision;
    const absent = { kind: 'deregistered', revision, existed: false };
    for (const id of ['b', 'none']) expect(send('remover', removal(id))).toEqual(absent);
    for (const id of ['a', 'b', 'none']) {
      expect(send('reader', removal(id))).toMatchObject(denied('deregister', 'shop/*'));
      expect(send('other', removal(id))).toMatchObject(denied('deregister', 'shop/*'));
    }
    expect(send('remover', removal('a'))).toMatchObject({ kind: 'deregistered', existed: true });
    expect(registry.get('shop', 'b')).toBeDefined();
  });

  test('to register covers the lifecycle, and to operate covers maintenance', () => {
    const { send } = fixtureOf(grants);
    send('bootstrap', at('a', 'web', 'shop'));
    send('bootstrap', at('b', 'pay', 'shop'));
    for (const id of ['b', 'none']) {
      expect(send('web', draining(id)).kind).toBe('notFound');
      expect(send('operator', maintain(id)).kind).toBe('notFound');
    }
    expect(send('web', maintain('a'))).toMatchObject(denied('operate', 'shop/*'));
    expect(send('operator', draining('a'))).toMatchObject(denied('register', 'shop/*'));
    expect([send('web', draining('a')).kind, send('operator', maintain('a')).kind]).toEqual([
      'statusSet',
      'statusSet',
    ]);
  });

  test('is evaluated as of the log entry of the command', () => {
    const { send, as } = fixtureOf({ web: 'register:shop/web' });
    const header = as('web');
    const rules = parseRules('allow', ['register:shop/pay']);
    expect(send('web', at('a', 'web', 'shop')).kind).toBe('registered');
    send('bootstrap', { kind: 'changeGrant', name: 'web', rules, expiresAtMs: undefined });
    expect(send('web', at('b', 'web', 'shop')).kind).toBe('denied');
    expect(send('web', at('b', 'pay', 'shop')).kind).toBe('registered');
    send('bootstrap', { kind: 'revokeGrant', name: 'web' });
    expect(send('x', at('c', 'pay', 'shop'), header).kind).toBe('unknownCaller');
    // A later grant with the same name is a different principal.
    send('bootstrap', makeGrant('web', 'register:shop/pay'));
    expect(send('x', at('c', 'pay', 'shop'), header).kind).toBe('unknownCaller');
  });
});

describe('request ids', () => {
  test('are matched by content, also after token rotation', () => {
    const { send } = fixtureOf({ one: 'register:one/*', next: 'register:one/*', other: 'read:*' });
    const header = { requestId: 'same' };
    const done = send('one', at('a', 'web', 'one'), header);
    send('one', at('a', 'other', 'one'));
    expect(send('next', at('a', 'web', 'one'), header)).toEqual(done);
    // A rejected write was not applied.
    expect(send('other', at('b', 'web', 'one'), { requestId: 'r' }).kind).toBe('denied');
    expect(send('next', at('b', 'web', 'one'), { requestId: 'r' }).kind).toBe('registered');
    expect(send('other', at('b', 'web', 'one'), { requestId: 'r' }).kind).toBe('denied');
    const open = sessionOf({}, undefined, LEVEL);
    const before = open.apply(at('a', 'web', 'one'), header).result;
    open.apply(makeGrant('all', 'all:*'));
    open.apply(bootstrapGrant);
    const later = grantOf(open.registry.grants.byName('all')?.number);
    open.apply(at('a', 'other', 'one'), later);
    expect(open.apply(at('a', 'web', 'one'), { ...header, ...later }).result).toEqual(before);
  });

  test('are scoped to the grant when their content differs', () => {
    const { send } = fixtureOf({ one: 'register:one/*', two: 'register:two/*' });
    const requestId = 'same';
    const mine = send('one', at('a', 'web', 'one'), { requestId });
    expect(send('two', at('a', 'web', 'two'), { requestId })).toMatchObject({ kind: 'registered' });
    expect(send('one', at('a', 'web', 'one'), { requestId })).toEqual(mine);
    expect(send('one', at('b', 'web', 'one'), { requestId }).kind).toBe('requestIdReused');
  });

  test('cannot be taken over by an unauthenticated client', () => {
    const { send, apply } = fixtureOf({ one: 'register,deregister:one/*' });
    const header = { requestId: 'r' };
    const done = send('one', deregister('a'), header);
    const request = deregister('a');
    expect(apply(request, header).result.kind).toBe('unknownCaller');
    send('one', at('a', 'web', 'one'));
    expect(send('one', request, header)).toEqual(done);
  });

  test('return the first result to a retry even if permissions have changed', () => {
    const { send } = fixtureOf({ one: 'register:one/*' });
    const header = { requestId: 'r' };
    const done = send('one', at('a', 'web', 'one'), header);
    const rules = parseRules('allow', ['read:one/*']);
    send('bootstrap', { kind: 'changeGrant', name: 'one', rules, expiresAtMs: undefined });
    expect(send('one', at('a', 'web', 'one'), header)).toEqual(done);
    expect(send('one', at('a', 'web', 'one')).kind).toBe('denied');
  });
});

test('the list of network grants is rebuilt only when one of them changes', () => {
  const { send, registry } = fixtureOf({ web: 'read:*' });
  const names = (): readonly string[] => registry.grants.networks.map(({ name }) => name);
  const credential = { kind: 'network', ranges: ['10.0.0.0/8'] } as const;
  for (const name of ['office', 'desk'])
    send('bootstrap', makeGrant(name, 'read:*', { credential }));
  const before = registry.grants.networks;
  expect(names()).toEqual(['desk', 'office']);
  send('bootstrap', makeGrant('ci', 'read:*'));
  send('bootstrap', { kind: 'revokeGrant', name: 'web' });
  expect(registry.grants.networks).toBe(before);
  send('bootstrap', { kind: 'revokeGrant', name: 'desk' });
  expect(names()).toEqual(['office']);
  send('bootstrap', makeGrant('office', 'read:*'));
  expect(names()).toEqual(['office']);
  send('bootstrap', { kind: 'revokeGrant', name: 'office' });
  expect(names()).toEqual([]);
});

test('grants survive a restart and are part of the state hash', () => {
  const fixture = fixtureOf({ web: 'register:shop/web', gone: 'read:*' });
  fixture.send(
    'bootstrap',
    makeGrant('net', 'read:*', { credential: { kind: 'network', ranges: ['10.0.0.0/8'] } }),
  );
  fixture.send(
    'bootstrap',
    makeGrant('cert', 'all:*', { credential: { kind: 'certificate' }, expiresAtMs: 7 }),
  );
  fixture.send('bootstrap', { kind: 'revokeGrant', name: 'gone' });
  const again = sessionOf({}, fixture.contents(), LEVEL);
  expect(again.registry.meta()).toEqual(fixture.registry.meta());
  expect(again.registry.grants.enabled).toBe(true);
  expect(again.registry.grants.all()).toEqual(fixture.registry.grants.all());
  expect(again.registry.grants.all().map(({ name }) => name)).toEqual([
    'bootstrap',
    'cert',
    'net',
    'web',
  ]);
  const number: Revision = again.registry.grants.byName('web')?.number ?? NONE;
  expect(again.apply(at('a', 'web', 'shop'), { grant: number }).result.kind).toBe('registered');
  expect(again.registry.scrub(1000)).toBe(0);
  const other = sessionOf({}, undefined, LEVEL);
  other.apply(bootstrapGrant);
  expect(other.registry.meta().hash).not.toBe(fixture.registry.meta().hash);
  expect(rev(1)).toBe(1);
});

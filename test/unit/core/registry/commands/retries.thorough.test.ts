// Writes retried with other tokens (G4): each is applied once, and is not revealed to a principal
// that may not see it.
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import {
  type ApplyResult,
  type CommandBody,
  fingerprintOf,
  registryDefaults,
} from '../../../../../src/core/registry/index.ts';
import { forAll } from '../../../../support/properties.ts';
import { at, makeGrant, type AccessFixture, fixtureOf } from '../access-fixture.ts';
import {
  commandOf,
  deregister,
  registerBatch,
  type Session,
  sessionOf,
  setStatus,
} from '../fixtures.ts';
import { NaiveRegistry } from '../naive-registry.ts';

const retry = { requestId: 'r' };
const at7 = (grants: Readonly<Record<string, string>>, level = 7): AccessFixture =>
  fixtureOf(grants, sessionOf({}, undefined, level));

/** Whether the write is applied again. */
function isApplied({ registry, send }: AccessFixture, actor: string, body: CommandBody): boolean {
  const { revision } = registry;
  send(actor, body, retry);
  return registry.revision > revision;
}

describe('a write rejected with one token and applied with a second', () => {
  const grants = { reader: 'read:*', one: 'register:*', two: 'register:*' };

  test.for([
    [7, false],
    [6, true],
  ] as const)('at level %i is applied again with a third: %s', ([level, expected]) => {
    const fixture = at7(grants, level);
    const { send } = fixture;
    expect(send('reader', at('a', 'web'), retry).kind).toBe('denied');
    const done = send('one', at('a', 'web'), retry);
    expect(done.kind).toBe('registered');
    send('bootstrap', deregister('a'));
    expect(isApplied(fixture, 'two', at('a', 'web'))).toBe(expected);
    expect(send('one', at('a', 'web'), retry)).toEqual(done);
    expect(send('reader', at('a', 'web'), retry).kind).toBe('denied');
  });

  test('is still deduplicated after a restart', () => {
    const before = at7(grants);
    before.send('reader', at('a', 'web'), retry);
    const done = before.send('one', at('a', 'web'), retry);
    before.send('bootstrap', deregister('a'));
    const { registry, apply } = sessionOf({}, before.contents(), 7);
    expect(apply(at('a', 'web'), { ...before.as('two'), ...retry }).result).toEqual(done);
    expect(registry.get('default', 'a')).toBeUndefined();
  });
});

test.for([
  [21, 'all:*', true],
  [21, 'all:default/web', false],
  [20, 'all:*', false],
] as const)(
  'at level %i, a retry with %s gets a result from before access control: %s',
  ([level, rule, isKept]) => {
    const session = sessionOf({}, undefined, level);
    const first = session.apply(deregister('a'), retry).result;
    const { send } = fixtureOf({ client: rule }, session);
    send('bootstrap', at('a', 'web'));
    const anew = expect.objectContaining({ kind: 'deregistered', existed: true });
    expect(send('client', deregister('a'), retry)).toEqual(isKept ? first : anew);
  },
);

test('a grant is created once, whichever principal retries the call', () => {
  const fixture = at7({ one: 'all:*', two: 'all:*' });
  const made = makeGrant('ci', 'read:*');
  const done = fixture.send('one', made, retry);
  expect(fixture.send('two', made, retry)).toEqual(done);
  const revoked = fixture.send('two', { kind: 'revokeGrant', name: 'ci' }, retry);
  expect(fixture.send('one', { kind: 'revokeGrant', name: 'ci' }, retry)).toEqual(revoked);
  expect(fixture.send('one', made, retry)).toEqual(done);
  expect(fixture.registry.grants.byName('ci')).toBeUndefined();
});

describe('a principal that retries a write it may not see', () => {
  const grants = {
    owner: 'all:default/pay',
    next: 'all:default/pay',
    seer: 'read:default/pay',
    other: 'all:default/web',
    elsewhere: 'all:other/*',
  };
  const cases: readonly (readonly [string, CommandBody])[] = [
    ['a registration', at('a', 'pay')],
    ['a batch', registerBatch({ instanceId: 'a', serviceName: 'pay' }, { instanceId: 'b' })],
    ['a removal', deregister('known')],
    ['a status', setStatus('known', { lifecycle: 'draining' })],
    ['maintenance', setStatus('known', { maintenance: true })],
  ];
  /** The principal's result, with or without an earlier request by the owner. */
  function resultOf(body: CommandBody, actor: string, isReused: boolean): ApplyResult {
    const { send } = at7({ ...grants, owner: 'all:default/pay all:default/payments' });
    send('owner', at('known', 'pay'));
    send('owner', body, isReused ? retry : {});
    return send(actor, body, retry);
  }

  test.for(cases)('%s: gets the same result as for an unused request_id', ([, body]) => {
    for (const actor of ['other', 'elsewhere']) {
      expect(resultOf(body, actor, true)).toEqual(resultOf(body, actor, false));
    }
  });

  test('gets the first result once it may see the write', () => {
    const { send } = at7(grants);
    for (const body of [at('a', 'pay'), setStatus('a', { maintenance: true }), deregister('a')]) {
      const done = send('owner', body, retry);
      for (const actor of ['next', 'seer', 'bootstrap'])
        expect(send(actor, body, retry)).toEqual(done);
    }
  });

  test('changes nothing if it now owns the id, and gets an error', () => {
    const fixture = at7(grants);
    fixture.send('owner', at('a', 'pay'));
    fixture.send('owner', deregister('a'), retry);
    fixture.send('other', at('a', 'web'));
    expect(fixture.send('other', deregister('a'), retry).kind).toBe('requestIdReused');
    expect(fixture.registry.get('default', 'a')?.serviceName).toBe('web');
  });

  test('does not learn which instances were replaced', () => {
    const { send } = at7({ ...grants, both: 'all:default/*' });
    send('both', at('a', 'web'));
    const done = send('both', at('a', 'pay'), retry);
    expect(done).toMatchObject({ replaced: { count: 1, reported: [{ serviceName: 'web' }] } });
    const result = send('seer', at('a', 'pay'), retry);
    expect(result).toMatchObject({ kind: 'registered', revision: done.revision });
    expect(result).not.toHaveProperty('replaced');
  });
});

/** A session that is checked against the reference model. */
const modelChecked = (): Session => {
  const session = sessionOf({}, undefined, 7);
  const model = new NaiveRegistry(registryDefaults);
  model.level = 7;
  const apply: Session['apply'] = (request, header) => {
    const applied = session.apply(request, header);
    const { kind, revision } = applied.result;
    const expected = model.apply(commandOf(request, header));
    if (kind === 'denied') expect(expected).toMatchObject({ kind, revision });
    else expect(applied.result).toEqual(expected);
    return applied;
  };
  return { ...session, apply };
};

test('no request_id is applied twice with the same content, for any order of principals', async () => {
  const grants = {
    all: 'all:*',
    web: 'all:default/web',
    pay: 'all:default/pay',
    reader: 'read:*',
    register: 'register:default/*',
  };
  const body = fc.oneof(
    fc.tuple(fc.constantFrom('a', 'b'), fc.constantFrom('web', 'pay')).map(([id, s]) => at(id, s)),
    fc.constantFrom('a', 'b').map((id) => deregister(id)),
    fc.constantFrom('a', 'b').map((id) => setStatus(id, { maintenance: true })),
  );
  const step = fc.record({
    who: fc.constantFrom(...Object.keys(grants)),
    body,
    requestId: fc.constantFrom('', 'r', 's'),
  });
  let retries = 0;
  await forAll(
    [fc.array(step, { minLength: 10, maxLength: 60, size: 'max' })],
    { numRuns: 200 },
    (steps) => {
      const fixture = fixtureOf(grants, modelChecked());
      const applied = new Set<string>();
      for (const { who: actor, body: request, requestId } of steps) {
        const { revision } = fixture.registry;
        fixture.send(actor, request, { requestId });
        const key = `${request.kind} ${requestId} ${fingerprintOf(request)}`;
        if (requestId === '') continue;
        if (applied.has(key)) retries += 1;
        if (fixture.registry.revision === revision) continue;
        expect(applied.has(key), key).toBe(false);
        applied.add(key);
      }
      expect(fixture.registry.scrub(1000)).toBe(0);
      expect(sessionOf({}, fixture.contents(), 7).registry.meta()).toEqual(fixture.registry.meta());
    },
  );
  expect(retries).toBeGreaterThan(100);
});

test('at level 6 the commands produce the same state as before level 7 existed', () => {
  const grants = { one: 'register:default/web', two: 'all:*', reader: 'read:*' };
  const { send, apply, registry } = at7(grants, 6);
  const request = [
    at('a', 'web'),
    deregister('a'),
    at('a', 'pay'),
    deregister('a'),
    makeGrant('x', 'read:*'),
  ];
  for (const body of request) {
    for (const actor of ['reader', 'one', 'two', 'one']) send(actor, body, retry);
    apply(body, retry);
  }
  expect(registry.meta().hash).toBe('747b46aa628fb2dc');
});

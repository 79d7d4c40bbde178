// Semantics added at command level 2, and their absence at level 1: replaced instances are
// reported, if_absent protects an id in use, and the maintenance override outlives the
// registration.
import { describe, expect, test } from 'vitest';
import { revision } from '../../../../src/shared/lib/ids.ts';
import {
  type CheckTarget,
  type CommandBody,
  EMPTY_GRPC_TARGET,
  EMPTY_HTTP_TARGET,
  requiredLevel,
} from '../../../../src/core/registry/index.ts';
import { checkOf, deregister, register, rev, sessionOf } from './fixtures.ts';
import { DAY_MS } from './naive-registry.ts';

type Session = ReturnType<typeof sessionOf>;

const maintenance = (on: boolean, more = {}): CommandBody => ({
  kind: 'setStatus',
  namespace: 'default',
  instanceId: 'a',
  generation: revision(0),
  lifecycle: undefined,
  maintenance: on,
  reason: '',
  ...more,
});
const expire = (session: Session): CommandBody => ({
  kind: 'expire',
  items: [
    {
      namespace: 'default',
      instanceId: 'a',
      generation: session.registry.get('default', 'a')?.generation ?? rev(0),
    },
  ],
});
const statusOf = ({ registry }: Session): string | undefined =>
  registry.get('default', 'a')?.status;

/** `a` is registered and in maintenance. */
function inMaintenance(level = 2): Session {
  const session = sessionOf({}, undefined, level);
  session.apply(register({ instanceId: 'a' }));
  session.apply(maintenance(true));
  expect(statusOf(session)).toBe('unhealthy');
  return session;
}

describe('the override of a removed instance', () => {
  test.for(['expired', 'deregistered'])('applies when it registers again: %s', (how) => {
    const session = inMaintenance();
    session.apply(how === 'expired' ? expire(session) : deregister('a'));
    expect(statusOf(session)).toBeUndefined();
    session.apply(register({ instanceId: 'a' }), { registryTimeMs: DAY_MS - 1 });
    expect(statusOf(session)).toBe('unhealthy');
    // Once the operator has cleared it, the next registration does not restore it.
    session.apply(maintenance(false));
    session.apply(deregister('a'));
    session.apply(register({ instanceId: 'a' }));
    expect(statusOf(session)).toBe('healthy');
  });

  test('expires after a day, also after a restart', () => {
    const session = inMaintenance();
    session.apply(expire(session));
    const restarted = sessionOf({}, session.contents());
    for (const one of [session, restarted]) {
      one.apply(register({ instanceId: 'a' }), { registryTimeMs: DAY_MS });
      expect(statusOf(one)).toBe('healthy');
    }
    expect(restarted.registry.meta()).toEqual(session.registry.meta());
  });

  test('can be cleared while the instance is unregistered, without a revision', () => {
    const session = inMaintenance();
    session.apply(expire(session));
    const at = session.registry.revision;
    const { result, group } = session.apply(maintenance(false));
    expect([result, group]).toEqual([{ kind: 'statusSet', revision: at }, undefined]);
    expect(session.apply(maintenance(false)).result.kind).toBe('notFound');
    session.apply(register({ instanceId: 'a' }));
    expect(statusOf(session)).toBe('healthy');
  });

  test('is not changed by a command that names a generation or a lifecycle', () => {
    const session = inMaintenance();
    session.apply(expire(session));
    const others = [{ generation: rev(1) }, { lifecycle: 'serving' }, { maintenance: undefined }];
    for (const more of others) {
      expect(session.apply(maintenance(false, more)).result.kind).toBe('notFound');
    }
    session.apply(register({ instanceId: 'a' }));
    expect(statusOf(session)).toBe('unhealthy');
  });

  test('is evicted oldest first beyond 10,000, also after a restart', () => {
    const session = sessionOf({}, undefined, 2);
    const put = (id: string): void => {
      session.apply(register({ instanceId: id }));
      session.apply(maintenance(true, { instanceId: id }));
      session.apply(deregister(id));
    };
    for (let at = 0; at < 10_000; at++) put(`i-${at}`);
    const restarted = sessionOf({}, session.contents());
    put('one-more');
    restarted.apply(register({ instanceId: 'one-more' }));
    restarted.apply(maintenance(true, { instanceId: 'one-more' }));
    restarted.apply(deregister('one-more'));
    expect(restarted.registry.meta()).toEqual(session.registry.meta());
    for (const id of ['i-0', 'i-1']) session.apply(register({ instanceId: id }));
    const seen = ['i-0', 'i-1'].map((id) => session.registry.get('default', id)?.maintenance);
    expect(seen).toEqual([false, true]);
  });

  test('is lost with the instance at level 1, also in a replay', () => {
    const session = inMaintenance(1);
    session.apply(expire(session));
    session.apply(register({ instanceId: 'a' }));
    expect(statusOf(session)).toBe('healthy');
  });
});

const ifAbsent = (port: number): CommandBody => {
  const body = register({ instanceId: 'a', port });
  return body.kind === 'register' ? { ...body, ifAbsent: true } : body;
};

describe('an id in use', () => {
  test('is taken over, and the result names the replaced instance, also for a retry', () => {
    const session = sessionOf({}, undefined, 2);
    session.apply(register({ instanceId: 'a', serviceName: 'payments', port: 80 }));
    const next = register({ instanceId: 'a', serviceName: 'orders', port: 81 });
    const { result } = session.apply(next, { requestId: 'r' });
    const was = { namespace: 'default', instanceId: 'a', serviceName: 'payments', port: 80 };
    expect(result).toMatchObject({ kind: 'registered', replaced: { count: 1, reported: [was] } });
    expect(session.apply(next, { requestId: 'r' }).result).toEqual(result);
    // A changed tag on the same service and address is not a replacement.
    const tagged = register({ instanceId: 'a', serviceName: 'orders', port: 81, tags: ['t'] });
    expect(session.apply(tagged).result).not.toHaveProperty('replaced');
  });

  test('is not taken over with if_absent', () => {
    const session = sessionOf({}, undefined, 2);
    const first = session.apply(ifAbsent(80), { requestId: 'r' }).result;
    expect(first).toMatchObject({ kind: 'registered', revision: 1 });
    expect(session.apply(ifAbsent(81)).result).toMatchObject({
      kind: 'taken',
      holder: { instanceId: 'a', port: 80, generation: 1 },
    });
    // An identical registration succeeds, with or without the original request_id.
    expect(session.apply(ifAbsent(80), { requestId: 'r' }).result).toEqual(first);
    expect(session.apply(ifAbsent(80)).result).toEqual(first);
    session.apply(deregister('a'));
    expect(session.apply(ifAbsent(81)).result).toMatchObject({ kind: 'registered', revision: 3 });
  });
});

test.for<[CheckTarget, number]>([
  [{ ...EMPTY_HTTP_TARGET, tls: true, headers: new Map([['a', 'b']]) }, 3],
  [{ ...EMPTY_GRPC_TARGET, tls: true }, 3],
  [{ ...EMPTY_HTTP_TARGET, expectedStatuses: '401' }, 9],
  [{ ...EMPTY_HTTP_TARGET, bodyContains: 'ok' }, 9],
  [{ ...EMPTY_HTTP_TARGET, tlsVerify: true }, 9],
  [{ ...EMPTY_GRPC_TARGET, tlsCa: 'PEM' }, 9],
  [{ ...EMPTY_GRPC_TARGET, tlsServerName: 'a.example' }, 9],
])('check %# needs level $1', ([target, level]) => {
  expect(requiredLevel(register({ checks: [checkOf('tcp'), checkOf('other', { target })] }))).toBe(
    level,
  );
});

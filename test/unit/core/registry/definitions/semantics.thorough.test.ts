// Service definitions in the state machine: selectors, splits, failover, versions and limits.
import { describe, expect, test } from 'vitest';
import {
  type ApplyOutcome,
  fingerprintOf,
  maxDefinitions,
  MAX_MEMBERS_PER_DEFINITION,
  withLastHeartbeat,
  decodeInstance,
} from '../../../../../src/core/registry/index.ts';
import { defined } from '../../../../../src/shared/lib/assert.ts';
import {
  checkOf,
  deregister,
  expire,
  type ItemFields,
  register,
  registerBatch,
  selectorOf,
  setStatus,
  silence,
} from '../fixtures.ts';
import {
  finish,
  instancesOf,
  label,
  LEGACY_LEVEL,
  MEMBER_LIMIT,
  newSession,
  portMap,
  put,
  subset,
  undefine,
  weightsOf,
} from './definition-fixture.ts';

const selector = selectorOf(label('x'));
const own = (instanceId: string, fields: ItemFields = {}): ItemFields => ({
  serviceName: 'web',
  instanceId,
  ...fields,
});
const many = (count: number, fields: ItemFields, prefix = 'i'): ItemFields[] =>
  Array.from({ length: count }, (_, at) => ({ ...fields, instanceId: `${prefix}${at}` }));
const changesOf = ({ group }: ApplyOutcome): readonly string[] =>
  (group?.changes ?? []).map(({ before, after, reason }) =>
    `${after?.status ?? 'removed'} ${(after ?? before)?.instanceId} ${reason}`.trim(),
  );

describe('a selector', () => {
  test('copies matching instances with mapped ports, and without a TTL or checks', () => {
    const { registry, apply } = newSession();
    const ports = new Map([['admin', 9000]]);
    apply(register({ ...label('x'), ports, checks: [checkOf('tcp')], tags: ['t'], weight: 7 }));
    apply(register({ ...label('y'), instanceId: 'other' }));
    const mapped = [
      portMap({ name: 'http', targetPort: 81 }),
      portMap({ name: 'ops', port: 90, targetName: 'admin' }),
      portMap({ name: 'absent', port: 91, targetName: 'none' }),
    ];
    expect(changesOf(apply(put(registry, { selector, ports: mapped })))).toEqual([
      'starting a@web definition',
    ]);
    expect(instancesOf(registry)).toMatchObject([
      {
        instanceId: 'a@web',
        copyOf: 'a',
        port: 81,
        generation: 1,
        revision: 3,
        weight: 7,
        tags: ['t'],
        ttlMs: 0,
        checks: [],
        ports: new Map([
          ['http', 81],
          ['ops', 9000],
        ]),
      },
    ]);
    expect(registry.instanceCount).toBe(2);
    expect([...registry.records()].map(({ instanceId }) => instanceId)).toEqual(['a', 'other']);
  });

  test('changes a copy in the revision of its original, with the same reason', () => {
    const { registry, apply } = newSession();
    apply(put(registry, { selector }));
    expect(changesOf(apply(register(label('x'))))).toEqual(['healthy a', 'healthy a@web']);
    expect(changesOf(apply(setStatus('a', { lifecycle: 'draining', reason: 'deploy' })))).toEqual([
      'draining a deploy',
      'draining a@web deploy',
    ]);
    expect(changesOf(apply(expire(['a', 1])))).toEqual([
      'removed a ttl_expired',
      'removed a@web ttl_expired',
    ]);
    apply(register(label('x')));
    expect(changesOf(apply(register(label('y'))))).toEqual([
      'healthy a',
      'removed a@web no_longer_matches',
    ]);
  });

  test('finds instances that were registered after the scan', () => {
    const { registry, apply } = newSession();
    apply(registerBatch(...many(2, label('x'))));
    const command = put(registry, { selector });
    apply(register({ ...label('x'), instanceId: 'late' }));
    apply(register({ ...label('y'), instanceId: 'i0' }));
    expect(fingerprintOf(put(registry, { selector }))).toBe(fingerprintOf(command));
    apply(command);
    expect(Object.keys(weightsOf(registry))).toEqual(['i1@web', 'late@web']);
  });

  test('gives the service its virtual ports', () => {
    const { registry, apply } = newSession();
    apply({ kind: 'allocateVirtualAddresses', range: { first: 0x7f_40_00_00, bits: 16 } });
    apply(register(label('x')));
    apply(put(registry, { selector, ports: [portMap({})] }));
    const { version } = registry.virtualIps;
    expect(registry.virtualIps.of('default', 'web')?.port).toBe(80);
    expect(
      apply(put(registry, { selector, ports: [portMap({ port: 443 })] })).group,
    ).toBeUndefined();
    expect(registry.virtualIps.of('default', 'web')?.port).toBe(443);
    expect(registry.virtualIps.version).toBeGreaterThan(version);
  });
});

describe('a split', () => {
  test('gives each subset its share, and restores the registered weights when it ends', () => {
    const { registry, apply } = newSession();
    apply(
      registerBatch(
        own('a', { weight: 100 }),
        own('b', { weight: 200 }),
        own('c', { version: 'v2' }),
      ),
    );
    apply(put(registry, { split: [subset('v2', 10)] }));
    expect(weightsOf(registry)).toEqual({ a: 18_000, b: 36_000, c: 6000 });
    const record = defined(registry.get('default', 'b'), 'b');
    expect(decodeInstance(withLastHeartbeat(record, 5))).toMatchObject({
      weight: 36_000,
      registeredWeight: 200,
      generation: 1,
    });
    expect(apply(register(own('b', { weight: 200 }))).group).toBeUndefined();
    expect(changesOf(apply(deregister('b')))).toEqual([
      'removed b deregistered',
      'healthy a split',
    ]);
    apply(undefine());
    expect(weightsOf(registry)).toEqual({ a: 100, c: 100 });
  });

  test('gives the instances with a port the whole share of their subset, from level 19', () => {
    const session = newSession(18);
    const { registry, apply } = session;
    const worker = own('worker', { port: 0, weight: 900 });
    apply(registerBatch(own('a'), worker, own('c', { version: 'v2' })));
    apply(put(registry, { split: [subset('v2', 10)] }));
    expect(weightsOf(registry)).toEqual({ a: 5400, worker: 48_600, c: 6000 });
    registry.raiseLevel(19);
    finish(session, MEMBER_LIMIT);
    expect(weightsOf(registry)).toEqual({ a: 54_000, worker: 48_600, c: 6000 });
    apply(deregister('a'));
    expect(weightsOf(registry)).toEqual({ worker: 54_000, c: 6000 });
  });

  test('reports a subset at 0 % as starting, even if nothing else is healthy', () => {
    const { registry, apply } = newSession();
    apply(put(registry, { split: [subset('v2', 0)] }));
    expect(changesOf(apply(register(own('c', { version: 'v2' }))))).toEqual(['starting c']);
  });

  test('at 100 % falls back to the other members while its subset is empty', () => {
    const { registry, apply } = newSession();
    apply(register(own('a')));
    apply(put(registry, { split: [subset('v2', 100)] }));
    expect(weightsOf(registry)).toEqual({ a: 60_000 });
    apply(register(own('c', { version: 'v2' })));
    expect(weightsOf(registry)).toEqual({ c: 60_000 });
  });
});

test('failover begins and ends in the revision that changes the healthy count', () => {
  const { registry, apply } = newSession();
  apply(
    registerBatch(
      own('a'),
      { serviceName: 'west', instanceId: 'w' },
      { serviceName: 'far', instanceId: 'f' },
    ),
  );
  expect(apply(put(registry, { failover: ['west', 'far'] })).group).toBeUndefined();
  expect(changesOf(apply(setStatus('a', { lifecycle: 'draining' })))).toEqual([
    'draining a',
    'healthy w@web failover',
  ]);
  expect(changesOf(apply(deregister('w')))).toEqual([
    'removed w deregistered',
    'removed w@web deregistered',
    'healthy f@web failover',
  ]);
  expect(registry.definitions.status('default', 'web').activeFailover).toEqual(['far']);
  expect(changesOf(apply(setStatus('a', { lifecycle: 'serving' })))).toEqual([
    'healthy a',
    'removed f@web no_longer_matches',
  ]);
});

const west = (instanceId: string, version: string): ItemFields => ({
  serviceName: 'west',
  instanceId,
  version,
});

describe('failover', () => {
  test("skips the 0 % of its target's split, unless the target's canary is empty", () => {
    const { registry, apply } = newSession();
    apply(put(registry, { name: 'west', split: [subset('v0', 0), subset('v2', 100)] }));
    apply(put(registry, { failover: ['west'] }));
    apply(registerBatch(west('off', 'v0'), west('old', 'v1')));
    expect(weightsOf(registry)).toEqual({ 'old@web': 100 });
    apply(register(west('new', 'v2')));
    expect(weightsOf(registry)).toEqual({ 'new@web': 100 });
    apply(deregister('new'));
    expect(weightsOf(registry)).toEqual({ 'old@web': 100 });
  });

  test('removes a failing copy with the reason of its original', () => {
    const { registry, apply } = newSession();
    apply(register(west('w', 'v1')));
    apply(put(registry, { failover: ['west'] }));
    expect(changesOf(apply(silence(['w', 1, true])))).toEqual([
      'unhealthy w silent',
      'removed w@web silent',
    ]);
  });
});

test('a delete with a version removes only that version', () => {
  const { registry, apply } = newSession();
  apply(put(registry));
  const remove = (ifVersion: number) =>
    apply({ kind: 'deleteDefinition', namespace: 'default', name: 'web', ifVersion }).result;
  expect(remove(2)).toMatchObject({ why: 'version', version: 1 });
  expect(remove(1)).toMatchObject({ kind: 'definitionWritten', version: 1 });
  expect(remove(1)).toMatchObject({ why: 'version', version: 0 });
});

test('the version increases only with a change, and guards a put', () => {
  const { registry, apply } = newSession();
  const first = put(registry, { failover: ['west'] });
  expect(apply({ ...first, ifVersion: 1 }).result).toMatchObject({ why: 'version', version: 0 });
  expect(apply({ ...first, ifAbsent: true }).result).toMatchObject({
    kind: 'definitionWritten',
    version: 1,
  });
  expect(apply({ ...first, ifAbsent: true }).result).toMatchObject({ why: 'exists' });
  expect(apply(first).result).toMatchObject({ version: 1 });
  expect(apply({ ...put(registry), ifVersion: 1 }).result).toMatchObject({
    kind: 'definitionWritten',
    version: 2,
  });
  expect(apply({ ...first, ifVersion: 1 }).result).toMatchObject({ why: 'version', version: 2 });
  expect(apply(undefine()).result).toMatchObject({ version: 2 });
  expect(apply(undefine()).result).toMatchObject({ version: 0 });
});

describe('limits below the level of follow-up entries', () => {
  test('stays within the limit when a put turns selected copies into failover copies', () => {
    const { registry, apply } = newSession(LEGACY_LEVEL);
    apply(
      registerBatch(
        ...many(2, { serviceName: 'a' }),
        own('b', { serviceName: 'b', lifecycle: 'starting' }),
      ),
    );
    const from = (name: string, failover: string[]) => ({
      ...put(registry, { selector: selectorOf({ services: [name] }), failover }),
      memberLimit: 2,
    });
    apply(from('a', []));
    expect(apply(from('b', ['a'])).result).toMatchObject({
      status: { copies: 2, incomplete: true },
    });
  });

  test('gives up after skipping a bounded number of instances in one command', () => {
    const { registry, apply } = newSession(LEGACY_LEVEL);
    for (let at = 0; at < 30; at++)
      apply(put(registry, { name: `s${at}`, split: [subset('v1', 0)], failover: ['west'] }));
    apply(registerBatch(...many(MAX_MEMBERS_PER_DEFINITION, west('', 'v1'))));
    expect(registry.definitions.incomplete()).toHaveLength(10);
  });

  test('reject a put, which then changes nothing', () => {
    const { registry, apply } = newSession(LEGACY_LEVEL);
    apply(registerBatch(...many(MAX_MEMBERS_PER_DEFINITION, label('x'))));
    const fitting = MEMBER_LIMIT / MAX_MEMBERS_PER_DEFINITION;
    for (let at = 0; at < fitting; at++) apply(put(registry, { name: `s${at}`, selector }));
    const { hash } = registry.meta();
    expect(apply(put(registry, { selector })).result).toMatchObject({ why: 'capacity' });
    expect(registry.meta().hash).toBe(hash);
    apply(register(label('x')));
    expect(apply(put(registry, { name: 's0', selector })).result).toMatchObject({ why: 'members' });
    for (let at = fitting; at < maxDefinitions(registry.level); at++)
      apply(put(registry, { name: `s${at}` }));
    expect(apply(put(registry)).result).toMatchObject({ why: 'definitions' });
    apply(undefine('s0'));
    const log = registry.definitions.changes();
    expect([log.length, log[0]?.isDeleted, log.at(-1)?.definition.name]).toEqual([
      1000,
      true,
      's1',
    ]);
  });

  test('follow the highest setting that a definition was put with, and keep members if lowered', () => {
    const { registry, apply } = newSession(LEGACY_LEVEL);
    apply({ ...put(registry, { selector }), memberLimit: 1 });
    apply(put(registry, { name: 'other' }));
    apply(registerBatch(...many(2, label('x'))));
    apply(undefine('other'));
    apply(registerBatch(...many(3, { ...label('x'), weight: 5 })));
    expect(weightsOf(registry)).toEqual({ 'i0@web': 5, 'i1@web': 5 });
  });

  test('reject a put whose scan stopped at the limit, even if an instance has left since', () => {
    const { registry, apply } = newSession(LEGACY_LEVEL);
    apply(registerBatch(...many(MAX_MEMBERS_PER_DEFINITION + 2, label('x'))));
    const command = put(registry, { selector });
    apply(deregister('i0'));
    expect(apply(command).result).toMatchObject({ why: 'members' });
  });

  test('mark a definition as incomplete again after a put has cleared that', () => {
    const { registry, apply } = newSession(LEGACY_LEVEL);
    const limited = () => ({ ...put(registry, { selector }), memberLimit: 1 });
    apply(limited());
    for (const round of ['first', 'second']) {
      apply(registerBatch(...many(3, label('x'))));
      expect(registry.definitions.incomplete(), round).toEqual(['default/web']);
      for (const id of ['i1', 'i2']) apply(deregister(id));
      apply(limited());
      expect(registry.definitions.incomplete(), round).toEqual([]);
    }
  });

  test('leave a registration without a copy, and report that until the next put', () => {
    const { registry, apply } = newSession(LEGACY_LEVEL);
    apply(put(registry, { selector }));
    apply(registerBatch(...many(MAX_MEMBERS_PER_DEFINITION, label('x'))));
    expect(registry.definitions.incomplete()).toEqual([]);
    expect(changesOf(apply(register(label('x'))))).toEqual(['healthy a']);
    apply(deregister('i0'));
    expect(registry.definitions.incomplete()).toEqual(['default/web']);
    expect(changesOf(apply(put(registry, { selector })))).toEqual(['healthy a@web definition']);
    expect(registry.definitions.incomplete()).toEqual([]);
  });
});

// Commands and results round-trip through their codecs, and invalid input throws a typed error.
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { NEWEST_LEVEL } from '../../../../../src/shared/model/levels/command-levels.ts';
import { InvariantError } from '../../../../../src/shared/lib/assert.ts';
import { UnknownFormatError } from '../../../../../src/shared/lib/unknown-format.ts';
import { revision } from '../../../../../src/shared/lib/ids.ts';
import {
  asList,
  MalformedArrayError,
  pack,
  unpack,
} from '../../../../../src/shared/msgpack/positional.ts';
import {
  type ApplyResult,
  resultCodec,
  type Command,
  type CommandBody,
  commandBodyCodec,
  decodeCommand,
  encodeCommand,
  fingerprintOf,
  type Credential,
  type Rule,
} from '../../../../../src/core/registry/index.ts';
import { forAll, tagged } from '../../../../support/properties.ts';
import { fullPut, undefine } from '../definitions/definition-fixture.ts';
import {
  commandOf,
  deregister,
  register,
  registerBatch,
  selectorOf,
  verdicts,
} from '../fixtures.ts';

const text = fc.string({ unit: 'grapheme', maxLength: 20 });
const count = fc.maxSafeNat();
const generation = count.map(revision);
const lifecycle = fc.constantFrom('serving', 'starting', 'draining');
const item = fc.record(
  {
    namespace: text,
    serviceName: text,
    instanceId: text,
    lifecycle,
    ttlMs: count,
    body: fc.uint8Array({ maxLength: 300 }),
    checks: fc.array(text, { minLength: 1, maxLength: 3 }),
  },
  { requiredKeys: ['namespace', 'serviceName', 'instanceId', 'lifecycle', 'ttlMs', 'body'] },
);
const registration = { namespace: text, instanceId: text, generation };
const texts = fc.array(text, { maxLength: 3 });
/** A definition's selectors have its namespace. */
const definition = text.chain((namespace) => {
  const metadata = fc.array(fc.tuple(text, text), { maxLength: 3 }).map((pairs) => new Map(pairs));
  const selector = fc
    .record({ services: texts, tags: texts, metadata, zone: text, region: text, version: text })
    .map((fields) => selectorOf({ ...fields, namespace }));
  const port = fc.record({ name: text, port: count, targetPort: count, targetName: text });
  return fc.record({
    namespace: fc.constant(namespace),
    name: text,
    selector: fc.option(selector, { nil: undefined }),
    ports: fc.array(port, { maxLength: 2 }),
    split: fc.array(fc.record({ selector, percent: fc.nat(100) }), { maxLength: 2 }),
    failover: texts,
    minHealthy: count,
  });
});
const body: fc.Arbitrary<CommandBody> = fc.oneof(
  tagged('putDefinition', {
    definition,
    ifVersion: count,
    ifAbsent: fc.boolean(),
    memberLimit: count,
    scan: fc.record({ revision: generation, instanceIds: texts }),
  }),
  tagged('deleteDefinition', { namespace: text, name: text }),
  tagged('register', { item, ifGeneration: generation }),
  tagged('registerBatch', { items: fc.array(item) }),
  tagged('deregister', { namespace: text, instanceId: text, generation, reason: text }),
  tagged('setStatus', {
    namespace: text,
    instanceId: text,
    generation,
    lifecycle: fc.option(lifecycle, { nil: undefined }),
    maintenance: fc.option(fc.boolean(), { nil: undefined }),
    reason: text,
  }),
  tagged('expire', { items: fc.array(fc.record(registration)) }),
  tagged('recordChecks', {
    items: fc.array(
      fc.record({
        ...registration,
        check: text,
        status: fc.constantFrom('healthy', 'unhealthy'),
        output: text,
        sinceMs: count,
        checkedAtMs: count,
        nodeId: text,
      }),
    ),
  }),
  tagged('markMissedTtl', {
    items: fc.array(
      fc.record({
        ...registration,
        removeAtMs: fc.option(fc.integer({ min: 1, max: 9 }), { nil: undefined }),
      }),
    ),
  }),
);
/** Bodies that include their optional last field. */
const longBody: fc.Arbitrary<CommandBody> = fc.oneof(
  tagged('register', { item, ifGeneration: generation, ifAbsent: fc.constant(true as const) }),
  tagged('expire', {
    items: fc.array(fc.record(registration)),
    reason: fc.constant('checks_failed' as const),
  }),
);
const patterns = fc.constantFrom('*', 'web', 'web*');
const rules = fc.array(
  fc.record({
    permissions: fc.constantFrom<Rule['permissions'][]>(
      ['read'],
      ['register', 'operate'],
      ['deregister'],
    ),
    namespace: patterns,
    service: patterns,
  }),
  { minLength: 1, maxLength: 3 },
);
const credential: fc.Arbitrary<Credential> = fc.oneof(
  tagged('token', { digest: text }),
  fc.constant({ kind: 'certificate' as const }),
  tagged('network', { ranges: fc.array(text) }),
);
const grantBody: fc.Arbitrary<CommandBody> = fc.oneof(
  tagged('makeGrant', {
    name: text,
    credential,
    rules,
    expiresAtMs: count,
    requestId: text,
    purpose: fc.constantFrom('create', 'bootstrap', 'rebootstrap'),
  }),
  tagged('changeGrant', {
    name: text,
    rules: fc.option(rules, { nil: undefined }),
    expiresAtMs: fc.option(count, { nil: undefined }),
  }),
  tagged('revokeGrant', { name: text }),
);
const header = {
  registryTimeMs: count,
  unixTimeMs: count,
  actor: text,
  from: fc.constantFrom('', '10.0.0.1'),
  requestId: text,
  limits: fc.record({
    maxInstances: count,
    dedupEntries: count,
    dedupWindowMs: count,
  }),
};
const command: fc.Arbitrary<Command> = fc.record({
  header: fc.oneof(fc.record(header), fc.record({ ...header, grant: generation })),
  fingerprint: text,
  body: fc.oneof({ arbitrary: body, weight: 5 }, { arbitrary: longBody, weight: 1 }, grantBody),
});
const result: fc.Arbitrary<ApplyResult> = fc.oneof(
  tagged('registered', { revision: generation, generations: fc.array(generation) }),
  tagged('deregistered', { revision: generation, existed: fc.boolean() }),
  fc.record({
    kind: fc.constantFrom(
      'statusSet' as const,
      'notFound',
      'requestIdReused',
      'granted',
      'unknownCaller',
    ),
    revision: generation,
  }),
  fc.record({ kind: fc.constantFrom('expired' as const, 'updated'), revision: generation, count }),
  tagged('generationNotCurrent', { revision: generation, current: generation }),
  tagged('tooManyInstances', { revision: generation, limit: count }),
  tagged('revoked', { revision: generation, existed: fc.boolean() }),
  tagged('notGranted', {
    revision: generation,
    why: fc.constantFrom('alreadyBootstrapped', 'taken', 'full'),
  }),
  tagged('denied', {
    revision: generation,
    permission: fc.constantFrom('read', 'register', 'deregister', 'operate'),
    resource: text,
  }),
  tagged('definitionWritten', {
    revision: generation,
    version: count,
    status: fc.record({
      healthy: count,
      total: count,
      copies: count,
      activeFailover: texts,
      splitHealthy: fc.array(count),
      incomplete: fc.boolean(),
      updatedAtMs: count,
      updatedBy: text,
    }),
  }),
  tagged('definitionRejected', {
    revision: generation,
    why: fc.constantFrom('version', 'exists', 'definitions', 'members', 'capacity'),
    version: count,
  }),
);

/** The level that the encoded command starts with. */
const levelIn = (given: Command): unknown => asList(unpack(encodeCommand(given)), 'command')[0];

describe('a command', () => {
  test('round-trips through a log entry', async () => {
    await forAll([command], { numRuns: 500 }, (given) => {
      expect(decodeCommand(encodeCommand(given))).toEqual(given);
    });
  });

  test('requires the higher of the levels of its body and header', () => {
    const withSource = { from: '10.0.0.1' };
    expect(levelIn(commandOf(register()))).toBe(1);
    expect(levelIn(commandOf(register(), withSource))).toBe(5);
    expect(levelIn(commandOf(verdicts()))).toBe(3);
    expect(levelIn(commandOf(register(), { grant: revision(1) }))).toBe(6);
    expect([fullPut, undefine()].map((one) => levelIn(commandOf(one)))).toEqual([11, 11]);
  });

  test('is encoded into an exactly sized buffer', () => {
    const encoded = encodeCommand(commandOf(register({ instanceId: 'a' })));
    expect(encoded.buffer.byteLength).toBe(encoded.length);
  });

  test('from a peer does not retain the whole message buffer', () => {
    const sent = unpack(pack(commandBodyCodec.encode(register({ instanceId: 'a' }))));
    const read = commandBodyCodec.decode(sent);
    if (read.kind !== 'register') throw new Error('a register was sent');
    expect(read.item.body.buffer.byteLength).toBe(read.item.body.length);
  });

  test('in a newer format stops the node and names the version', () => {
    const newer = pack([NEWEST_LEVEL + 1, 0, 0, '', '', '', [1], 'something new']);
    expect(() => decodeCommand(newer)).toThrow(UnknownFormatError);
    expect(() => decodeCommand(newer)).toThrow(
      `commands of level ${NEWEST_LEVEL + 1}, this version reads levels up to ${NEWEST_LEVEL}`,
    );
  });

  test('that is malformed stops the node', () => {
    for (const bytes of [
      new Uint8Array(),
      new Uint8Array([0xc1]),
      pack([1, 2]),
      pack([1, -1, 0, '', '', '', [3, 'n', 'i', 0, '']]),
      pack([1, 0.5, 0, '', '', '', [3, 'n', 'i', 0, '']]),
      pack([1, 0, 0, '', '', '', [9]]),
    ]) {
      expect(() => decodeCommand(bytes)).toThrow(InvariantError);
    }
  });

  test('with a fractional time is rejected before it reaches the log', () => {
    const fraction = commandOf(deregister('a'), { registryTimeMs: 0.5 });
    expect(() => encodeCommand(fraction)).toThrow(InvariantError);
  });
});

describe('a command body sent between nodes', () => {
  test('round-trips, also when nested in other MessagePack data', async () => {
    await forAll([body], { numRuns: 500 }, (given) => {
      expect(commandBodyCodec.decode(unpack(pack(commandBodyCodec.encode(given))))).toEqual(given);
    });
  });

  test('throws a typed error for arbitrary garbage', async () => {
    await forAll([fc.anything()], { numRuns: 500 }, (garbage) => {
      expect(() => commandBodyCodec.decode(garbage)).toThrow(MalformedArrayError);
    });
  });

  test('throws a typed error for one corrupt field', async () => {
    await forAll([body, fc.nat()], { numRuns: 100 }, (given, where) => {
      const array = [...commandBodyCodec.encode(given)];
      array[where % array.length] = Symbol.iterator;
      expect(() => commandBodyCodec.decode(array)).toThrow(MalformedArrayError);
      expect(() => commandBodyCodec.decode(array.slice(0, -1))).toThrow(MalformedArrayError);
      expect(() => commandBodyCodec.decode([...commandBodyCodec.encode(given), 0])).toThrow(
        MalformedArrayError,
      );
    });
  });
});

describe('a result sent between nodes', () => {
  test('round-trips', async () => {
    await forAll([result], { numRuns: 500 }, (given) => {
      expect(resultCodec.decode(unpack(pack(resultCodec.encode(given))))).toEqual(given);
    });
  });

  test('throws a typed error for garbage', async () => {
    await forAll([fc.anything()], { numRuns: 100 }, (garbage) => {
      expect(() => resultCodec.decode(garbage)).toThrow(MalformedArrayError);
    });
    await forAll([result], { numRuns: 100 }, (given) => {
      const array = resultCodec.encode(given);
      expect(() => resultCodec.decode([...array, 1])).toThrow(MalformedArrayError);
      expect(() => resultCodec.decode(array.slice(0, -1))).toThrow(MalformedArrayError);
    });
  });
});

describe('the fingerprint', () => {
  test('is 16 hex digits and differs between bodies', () => {
    const bodies = [
      register({ instanceId: 'a' }),
      register({ instanceId: 'b' }),
      register({ instanceId: 'a', port: 2 }),
      register({ instanceId: 'a', lifecycle: 'draining' }),
      register({ instanceId: 'a' }, 1),
      registerBatch({ instanceId: 'a' }),
      deregister('a'),
      deregister('a', 1),
      deregister('a', 0, 'why'),
      fullPut,
      { ...fullPut, ifVersion: 4 },
      undefine('a'),
    ];
    const fingerprints = bodies.map(fingerprintOf);
    for (const fingerprint of fingerprints) expect(fingerprint).toMatch(/^[0-9a-f]{16}$/);
    expect(new Set(fingerprints).size).toBe(bodies.length);
  });

  test('of a put ignores the scan and the limit, which depend on the receiving node', () => {
    const scan = { revision: revision(1), instanceIds: [] };
    expect(fingerprintOf({ ...fullPut, scan, memberLimit: 1 })).toBe(fingerprintOf(fullPut));
  });

  test('is unchanged after the body passes through the log or a peer', async () => {
    await forAll([command], { numRuns: 100 }, (given) => {
      const { body: again } = decodeCommand(encodeCommand(given));
      expect(fingerprintOf(again)).toBe(fingerprintOf(given.body));
    });
  });
});

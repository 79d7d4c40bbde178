// Golden vectors: the current storage and wire formats must stay readable and be written unchanged.
import { readFileSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { pack, unpack } from '../../../../src/shared/msgpack/positional.ts';
import {
  EMPTY_GRPC_TARGET,
  EMPTY_HTTP_TARGET,
  type ApplyResult,
  resultCodec,
  type Command,
  createRegistry,
  decodeCommand,
  encodeBody,
  encodeCommand,
  fingerprintOf,
  type InstanceBody,
  type MakeGrant,
  type Credential,
  registryDefaults,
  type StoredRegistry,
  type Rule,
} from '../../../../src/core/registry/index.ts';
import { encodeInstance } from '../../../../src/core/registry/instance/instance-writer.ts';
import { hashRecord, hashText } from '../../../../src/core/registry/model/state-hash.ts';
import {
  fullPut,
  newSession,
  portMap,
  put,
  undefine,
  weightsOf,
} from './definitions/definition-fixture.ts';
import {
  bodyOf,
  checkOf,
  commandOf,
  deregister,
  expire,
  hex,
  NONE,
  register,
  registerBatch,
  rev,
  selectorOf,
  sessionOf,
  setStatus,
  silence,
  verdict,
  verdicts,
} from './fixtures.ts';

/** A golden vector: its name and its bytes in hex. */
interface Vector {
  readonly name: string;
  readonly hex: string;
}
type Golden = Readonly<Record<string, readonly Vector[]>>;

const golden: Golden = JSON.parse(
  readFileSync(new URL('golden/formats.json', import.meta.url), 'utf8'),
);

function vectorsOf(section: string): readonly Vector[] {
  return golden[section] ?? [];
}

function bytesOf(text: string): Uint8Array {
  return Uint8Array.from(text.match(/../g) ?? [], (pair) => Number.parseInt(pair, 16));
}

const header = {
  registryTimeMs: 123_456,
  unixTimeMs: 1_700_000_000_000,
  actor: 'node n1',
  requestId: 'ü/1',
};
const full: InstanceBody = bodyOf({
  namespace: 'blue',
  instanceId: 'pay-1',
  metadata: new Map([
    ['b', ''],
    ['a', 'ä'],
  ]),
  tags: ['y', 'x'],
  version: '1.2',
  region: 'eu',
  zone: 'z1',
  weight: 7,
  ports: new Map([['admin', 9_000]]),
  ttlMs: 5_000,
});
/** One check of each kind. */
const checked: InstanceBody = bodyOf({
  checks: [
    checkOf('up', {
      target: {
        ...EMPTY_HTTP_TARGET,
        path: '/up',
        port: 9_000,
        method: 'GET',
        headers: new Map([['x-a', '1']]),
        tls: true,
        host: 'shop.example',
      },
    }),
    checkOf('tcp'),
    checkOf('grpc', { target: { ...EMPTY_GRPC_TARGET, service: 'a.B' } }),
  ],
  ttlMs: 0,
  deregisterAfterMs: 60_000,
});

const rules: readonly Rule[] = [
  { permissions: ['operate'], namespace: '*', service: '*' },
  { permissions: ['register', 'deregister'], namespace: 'shop', service: 'web*' },
];
const makeGrant = (name: string, credential: Credential): MakeGrant => ({
  kind: 'makeGrant',
  name,
  credential,
  rules,
  expiresAtMs: 9,
  requestId: 'r',
  purpose: 'create',
});

const commands: Readonly<Record<string, Command>> = {
  register: commandOf(register({ ...full, lifecycle: 'starting' }, 9), header),
  registerBatch: commandOf(registerBatch({ instanceId: 'a' }, { instanceId: 'b' }), header),
  deregister: commandOf(deregister('a', 2 ** 40, 'scaled in'), header),
  setStatus: commandOf(setStatus('a', { lifecycle: 'draining', reason: 'why' }), header),
  maintenance: commandOf(setStatus('a', { maintenance: false, generation: 3 })),
  expire: commandOf(expire(['a', 1], ['b', 2]), header),
  registerChecked: commandOf(register(checked), header),
  checksFailed: commandOf({ ...expire(['a', 1]), reason: 'checks_failed' }, header),
  verdict: commandOf(verdicts(verdict('a', 1, 'healthy'), verdict('b', 2, 'unhealthy')), header),
  silence: commandOf(silence(['a', 1, true], ['b', 2, false]), header),
  askedFrom: commandOf(deregister('a'), { ...header, from: '10.0.0.7' }),
  allocate: commandOf(
    { kind: 'allocateVirtualAddresses', range: { first: 0x0a_01_02_10, bits: 28 } },
    header,
  ),
  askedByGrant: commandOf(deregister('a'), { ...header, grant: rev(2 ** 33) }),
  makeGrant: commandOf(makeGrant('ci', { kind: 'token', digest: 'ab'.repeat(32) }), header),
  changeGrant: commandOf({ kind: 'changeGrant', name: 'ci', rules, expiresAtMs: undefined }),
  endGrant: commandOf({ kind: 'changeGrant', name: 'ci', rules: undefined, expiresAtMs: 7 }),
  revokeGrant: commandOf({ kind: 'revokeGrant', name: 'ci' }),
  putDefinition: commandOf(fullPut, header),
  deleteDefinition: commandOf(undefine()),
};
const results: Readonly<Record<string, ApplyResult>> = {
  registered: { kind: 'registered', revision: rev(300), generations: [rev(300), rev(5)] },
  deregistered: { kind: 'deregistered', revision: rev(4), existed: true },
  statusSet: { kind: 'statusSet', revision: rev(4) },
  expired: { kind: 'expired', revision: rev(4), count: 2 },
  notFound: { kind: 'notFound', revision: NONE },
  generationNotCurrent: { kind: 'generationNotCurrent', revision: rev(4), current: rev(3) },
  requestIdReused: { kind: 'requestIdReused', revision: rev(4) },
  tooManyInstances: { kind: 'tooManyInstances', revision: rev(4), limit: 1_000_000 },
  updated: { kind: 'updated', revision: rev(4), count: 2 },
  granted: { kind: 'granted', revision: rev(4) },
  revoked: { kind: 'revoked', revision: rev(4), existed: true },
  notGranted: { kind: 'notGranted', revision: rev(4), why: 'taken' },
  unknownCaller: { kind: 'unknownCaller', revision: rev(4) },
  denied: { kind: 'denied', revision: rev(4), permission: 'deregister', resource: 'shop/web' },
  definitionWritten: {
    kind: 'definitionWritten',
    revision: rev(4),
    version: 2,
    status: {
      healthy: 3,
      total: 5,
      copies: 4,
      activeFailover: ['west'],
      splitHealthy: [1, 2],
      incomplete: true,
      updatedAtMs: 9,
      updatedBy: 'ci',
    },
  },
  definitionRejected: { kind: 'definitionRejected', revision: rev(4), why: 'capacity', version: 2 },
};
const bodies: Readonly<Record<string, InstanceBody>> = { full, plain: bodyOf(), checked };

const vectorsIn = (contents: StoredRegistry): readonly Vector[] =>
  [...contents.records].map(({ key, value }) => ({ name: key, hex: hex(value ?? bytesOf('')) }));

/** The records of a small registry with one record of each kind. */
function records(): readonly Vector[] {
  const { apply, contents } = sessionOf();
  apply(registerBatch({ instanceId: 'a' }, { ...full, namespace: 'default' }), header);
  apply(deregister('a'), { ...header, requestId: 'r' });
  return vectorsIn(contents());
}

/**
 * Instances with health state: one with checks, some without a verdict, and one without checks that
 * has missed its TTL.
 */
function healthRecords(): StoredRegistry {
  const { requestId: _, ...times } = header;
  const { apply, contents } = sessionOf({}, undefined, 3);
  apply(registerBatch({ ...checked, instanceId: 'a' }, { instanceId: 'b' }), times);
  const failing = verdict('a', 1, 'unhealthy');
  apply(verdicts(verdict('a', 1, 'healthy', { check: 'up' }), failing), times);
  apply(silence(['b', 1, true]), times);
  return contents();
}

/** Records of a service with an address, and of one whose last instance was just removed. */
function addressRecords(): StoredRegistry {
  const { requestId: _, ...times } = header;
  const { apply, contents } = sessionOf({}, undefined, 4);
  apply({ kind: 'allocateVirtualAddresses', range: { first: 0x0a_01_02_10, bits: 28 } }, times);
  const ports = new Map([['admin', 81]]);
  apply(register({ instanceId: 'a', serviceName: 'web', port: 80, ports }), times);
  apply(register({ instanceId: 'b', serviceName: 'api', port: 82 }), times);
  apply(deregister('b'), times);
  return contents();
}

/** One grant for each kind of credential. */
function grantRecords(level = 6): StoredRegistry {
  const { requestId: _, ...times } = header;
  const { apply, contents } = sessionOf({}, undefined, level);
  apply(
    { ...makeGrant('bootstrap', { kind: 'token', digest: 'ab' }), purpose: 'bootstrap' },
    times,
  );
  const by = { ...times, grant: rev(1) };
  apply(makeGrant('office', { kind: 'network', ranges: ['10.0.0.0/8', '::/0'] }), by);
  apply(makeGrant('web', { kind: 'certificate' }), by);
  if (level > 6) apply({ kind: 'revokeGrant', name: 'office' }, by);
  return contents();
}

/** A definition with a reweighted instance and a copy at 0 %. */
function definitionRecords(): StoredRegistry {
  const { requestId: _, ...times } = header;
  const { apply, contents, registry } = newSession(14);
  apply(register({ instanceId: 'a', serviceName: 'web', version: 'v2', weight: 7 }), times);
  apply(register({ instanceId: 'b', serviceName: 'pods', version: 'v3' }), times);
  const selector = selectorOf({ services: ['pods'] });
  const ports = [portMap({ name: 'http', targetPort: 81 })];
  apply(put(registry, { selector, ports, split: fullPut.definition.split }), times);
  return contents();
}

describe('formats', () => {
  test('every format is pinned', () => {
    expect(vectorsOf('commands').map((one) => one.name)).toEqual(Object.keys(commands));
    expect(vectorsOf('results').map((one) => one.name)).toEqual(Object.keys(results));
    expect(vectorsOf('bodies').map((one) => one.name)).toEqual(Object.keys(bodies));
    expect(vectorsOf('records').map((one) => one.name[0])).toEqual(['d', 'd', 'i', 's']);
    expect(vectorsOf('healthRecords').map((one) => one.name[0])).toEqual(['i', 'i']);
  });

  test.for(vectorsOf('commands'))('the command $name', ({ name, hex: pinned }) => {
    const command = commands[name];
    if (command === undefined) throw new Error('the vector has a command');
    expect(hex(encodeCommand(command))).toBe(pinned);
    expect(decodeCommand(bytesOf(pinned))).toEqual(command);
  });

  test.for(vectorsOf('fingerprints'))('the fingerprint of $name', ({ name, hex: pinned }) => {
    const command = commands[name];
    expect(command && fingerprintOf(command.body)).toBe(pinned);
  });

  test.for(vectorsOf('results'))('the result $name', ({ name, hex: pinned }) => {
    const result = results[name];
    if (result === undefined) throw new Error('the vector has a result');
    expect(hex(pack(resultCodec.encode(result)))).toBe(pinned);
    expect(resultCodec.decode(unpack(bytesOf(pinned)))).toEqual(result);
  });

  test.for(vectorsOf('bodies'))('the canonical body $name', ({ name, hex: pinned }) => {
    const body = bodies[name];
    expect(body && hex(encodeBody(body))).toBe(pinned);
  });

  test.for(vectorsOf('instances'))('the encoded instance', ({ hex: pinned }) => {
    const encoded = encodeInstance(encodeBody(full), {
      status: 'unhealthy',
      generation: rev(2 ** 40),
      revision: rev(2 ** 40 + 1),
      registeredAtMs: 1_700_000_000_000,
      lastHeartbeatMs: 1_700_000_000_001,
      maintenance: true,
      lifecycle: 'serving',
    });
    expect(hex(encoded)).toBe(pinned);
  });

  test('the stored records and their state hash', () => {
    const pinned = vectorsOf('records');
    expect(records()).toEqual(pinned);
    const stored = pinned.map(({ name: key, hex: value }) => ({ key, value: bytesOf(value) }));
    const { apply, contents } = sessionOf();
    apply(registerBatch({ instanceId: 'a' }, { ...full, namespace: 'default' }), header);
    apply(deregister('a'), { ...header, requestId: 'r' });
    const { appliedIndex, meta } = contents();
    expect(meta.hash).toBe(vectorsOf('stateHash')[0]?.hex);
    // Throws if the pinned bytes do not match the pinned hash.
    createRegistry(registryDefaults, { appliedIndex, meta, records: stored });
  });

  test('the stored records of instances with health state', () => {
    const pinned = vectorsOf('healthRecords');
    const contents = healthRecords();
    expect(vectorsIn(contents)).toEqual(pinned);
    const stored = pinned.map(({ name: key, hex: value }) => ({ key, value: bytesOf(value) }));
    const { registry } = sessionOf({}, { ...contents, records: stored }, 3);
    expect(registry.get('default', 'a')).toMatchObject({
      status: 'starting',
      health: { failingSinceMs: 123_456, checks: { length: 3 } },
    });
    expect(registry.get('default', 'b')).toMatchObject({ status: 'unhealthy' });
  });

  test('the stored virtual addresses', () => {
    const contents = addressRecords();
    const found = vectorsIn(contents).filter(({ name }) => !name.startsWith('i/'));
    expect(found).toEqual(vectorsOf('addressRecords'));
    expect(found.map(({ name }) => name[0])).toEqual(['r', 'v', 'v']);
    // Throws if the records cannot be loaded.
    const { registry } = sessionOf({}, contents);
    expect(registry.virtualIps.of('default', 'web')).toMatchObject({
      address: '10.1.2.30',
      port: 80,
    });
  });

  test('the stored grants', () => {
    const contents = grantRecords();
    expect(vectorsIn(contents)).toEqual(vectorsOf('grantRecords'));
    // Throws if the records cannot be loaded.
    const { registry } = sessionOf({}, contents);
    expect(registry.grants.all()).toMatchObject([
      { name: 'bootstrap', number: 1, rules, expiresAtMs: 9 },
      { credential: { ranges: ['10.0.0.0/8', '::/0'] } },
      { credential: { kind: 'certificate' } },
    ]);
  });

  test('the stored grant audit log', () => {
    const contents = grantRecords(8);
    const found = vectorsIn(contents).filter(({ name }) => name.startsWith('a/change/'));
    expect(found).toEqual(vectorsOf('grantChanges'));
    // Throws if the records cannot be loaded.
    const { registry } = sessionOf({}, contents);
    const query = { name: 'office', sinceMs: 0, beforeRevision: Infinity, limit: 9 };
    const credential = { kind: 'network', ranges: ['10.0.0.0/8', '::/0'] };
    expect(registry.grants.changes(query)).toMatchObject([
      { revision: 4, before: { rules, credential }, after: undefined },
      { revision: 2, atMs: 1_700_000_000_000, actor: 'node n1', after: { rules, credential } },
    ]);
  });

  test('the stored definitions, copies and reweighted instances', () => {
    const contents = definitionRecords();
    const found = vectorsIn(contents).filter(({ name }) => /^[fi]\//.test(name));
    expect(found).toEqual(vectorsOf('definitionRecords'));
    // Throws if the records cannot be loaded.
    const { registry } = sessionOf({}, contents);
    expect(weightsOf(registry)).toEqual({ a: 6000 });
    expect(registry.get('default', 'b@web')).toMatchObject({ status: 'starting' });
  });

  test.for(vectorsOf('hashes'))('the hash of $name', ({ name, hex: pinned }) => {
    expect(hashText(hashRecord(name, new TextEncoder().encode(name)))).toBe(pinned);
  });
});

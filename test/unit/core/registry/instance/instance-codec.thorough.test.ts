// Checks the custom codec for rollcall.v1.Instance against the .proto file.
import * as fc from 'fast-check';
import protobuf from 'protobufjs';
import { describe, expect, test } from 'vitest';
import { revision } from '../../../../../src/shared/lib/ids.ts';
import { TEXT_FIELDS } from '../../../../../src/shared/model/instance/instance-fields.ts';
import {
  encodeInstance,
  type RegistryFields,
} from '../../../../../src/core/registry/instance/instance-writer.ts';
import {
  decodeInstance,
  encodeBody,
  type HealthCheck,
  type InstanceBody,
  withLastHeartbeat,
} from '../../../../../src/core/registry/index.ts';
import { forAll, tagged } from '../../../../support/properties.ts';
import { bodyOf, register, sessionOf, setStatus } from '../fixtures.ts';

const root = protobuf.loadSync('proto/rollcall/v1/registry.proto');
const Instance = root.lookupType('rollcall.v1.Instance');

const text = fc.string({ unit: 'grapheme', maxLength: 12 });
const uint32 = fc.nat({ max: 0xffffffff });
const tls = { tls: fc.boolean(), tlsVerify: fc.boolean(), tlsCa: text, tlsServerName: text };
const check: fc.Arbitrary<HealthCheck> = fc.record(
  {
    name: text,
    target: fc.oneof(
      tagged('http', {
        path: text,
        port: uint32,
        method: text,
        headers: fc.array(fc.tuple(text, text), { maxLength: 3 }).map((pairs) => new Map(pairs)),
        host: text,
        expectedStatuses: text,
        bodyContains: text,
        body: text,
        maxRedirects: uint32,
        failureBodyBytes: uint32,
        warningStatuses: text,
        ...tls,
      }),
      tagged('tcp', { port: uint32 }),
      tagged('reported', { ttlMs: uint32 }),
      tagged('grpc', { port: uint32, service: text, ...tls }),
    ),
    intervalMs: uint32,
    timeoutMs: uint32,
    failuresToUnhealthy: uint32,
    successesToHealthy: uint32,
    initialStatus: fc.constantFrom('healthy', 'warning', 'unhealthy'),
    address: text.filter((value) => value !== ''),
    deregisterAfterMs: fc.integer({ min: 1, max: 2 ** 31 - 1 }),
  },
  {
    requiredKeys: [
      'name',
      'target',
      'intervalMs',
      'timeoutMs',
      'failuresToUnhealthy',
      'successesToHealthy',
    ],
  },
);
/** An empty field with a command level may be decoded as absent, so those are not empty. */
const texts = Object.fromEntries(
  TEXT_FIELDS.map(({ key, level }) => [key, level === undefined ? text : text.filter(Boolean)]),
) as Record<(typeof TEXT_FIELDS)[number]['key'], typeof text>;
const body: fc.Arbitrary<InstanceBody> = fc
  .record({
    namespace: text,
    serviceName: text,
    instanceId: text,
    host: text,
    port: uint32,
    metadata: fc.array(fc.tuple(text, text), { maxLength: 6 }).map((pairs) => new Map(pairs)),
    tags: fc.uniqueArray(text, { maxLength: 6 }),
    ...texts,
    weight: uint32,
    ports: fc.array(fc.tuple(text, uint32), { maxLength: 4 }).map((pairs) => new Map(pairs)),
    checks: fc.array(check, { maxLength: 3 }),
    ttlMs: uint32,
    deregisterAfterMs: uint32,
    permanent: fc.constant(true),
    origin: fc.option(
      fc.record({ source: text, agent: text, details: text }, { noNullPrototype: true }),
      { nil: undefined },
    ),
  })
  .chain(({ permanent, ...rest }) => fc.constantFrom(rest, { ...rest, permanent }));
const counter = fc.maxSafeNat();
const fields: fc.Arbitrary<RegistryFields> = fc.record({
  status: fc.constantFrom('starting', 'healthy', 'unhealthy', 'draining'),
  generation: counter.map(revision),
  revision: counter.map(revision),
  registeredAtMs: counter,
  lastHeartbeatMs: counter,
  maintenance: fc.boolean(),
  lifecycle: fc.constantFrom('serving', 'starting', 'draining'),
});

/** Decodes the instance with a generic protobuf implementation and the .proto file. */
function decodeByProto(encoded: Uint8Array): Record<string, unknown> {
  return Instance.toObject(Instance.decode(encoded), {
    longs: String,
    enums: String,
    defaults: true,
    arrays: true,
    objects: true,
  });
}

const STATUS_NAMES = { healthy: 'PASSING', warning: 'WARNING', unhealthy: 'CRITICAL' } as const;

function checkAsProto({ target, initialStatus, ...rest }: HealthCheck): Record<string, unknown> {
  const { kind, ...options } = target;
  const headers = target.kind === 'http' ? { headers: Object.fromEntries(target.headers) } : {};
  const status = initialStatus ? STATUS_NAMES[initialStatus] : 'CHECK_STATUS_UNSPECIFIED';
  return {
    address: '',
    deregisterAfterMs: 0,
    ...rest,
    initialStatus: status,
    [kind]: { ...options, ...headers },
  };
}

function asProto(client: InstanceBody, server: RegistryFields): Record<string, unknown> {
  return {
    namespace: client.namespace,
    serviceName: client.serviceName,
    instanceId: client.instanceId,
    host: client.host,
    port: client.port,
    metadata: Object.fromEntries(client.metadata),
    tags: client.tags,
    ...Object.fromEntries(TEXT_FIELDS.map(({ key }) => [key, client[key]])),
    weight: client.weight,
    ports: Object.fromEntries(client.ports),
    checks: client.checks.map(checkAsProto),
    ttlMs: client.ttlMs,
    deregisterAfterMs: client.deregisterAfterMs,
    permanent: client.permanent ?? false,
    origin: client.origin ?? null,
    status: server.status.toUpperCase(),
    generation: String(server.generation),
    revision: String(server.revision),
    registeredAtMs: String(server.registeredAtMs),
    lastHeartbeatMs: String(server.lastHeartbeatMs),
    maintenance: server.maintenance,
    lifecycle: server.lifecycle.toUpperCase(),
  };
}

const UNROUTED = { copyOf: '', registeredWeight: 0, condition: '', subset: '' };

describe('the encoded instance', () => {
  test('decodes with the .proto file to the original fields', async () => {
    await forAll([body, fields], { numRuns: 300 }, (client, server) => {
      const encoded = encodeInstance(encodeBody(client), server);
      expect(decodeByProto(encoded)).toEqual({ ...asProto(client, server), ...UNROUTED });
    });
  });

  test('round-trips every field', async () => {
    await forAll([body, fields], { numRuns: 300 }, (client, server) => {
      expect(decodeInstance(encodeInstance(encodeBody(client), server))).toEqual({
        ...client,
        ...server,
        ...UNROUTED,
      });
    });
  });

  test('decodes the output of another implementation and skips unknown fields', () => {
    const foreign = Instance.encode(
      Instance.fromObject({
        instanceId: 'a',
        checks: [{ name: 'c', intervalMs: 5, grpc: { service: 's' } }],
        deregisterAfterMs: 7,
        ttlMs: 3,
        metadata: { k: '' },
        lifecycle: 'DRAINING',
      }),
    ).finish();
    const unknown = new Uint8Array([...foreign, 0xfa, 0x3f, 1, 65]);
    const decoded = decodeInstance(unknown);
    expect(decoded).toMatchObject({ instanceId: 'a', ttlMs: 3, lifecycle: 'draining' });
    expect(decoded.metadata).toEqual(new Map([['k', '']]));
    expect(decoded.deregisterAfterMs).toBe(7);
    expect(decoded.checks).toMatchObject([
      { name: 'c', intervalMs: 5, target: { kind: 'grpc', port: 0, service: 's', tls: false } },
    ]);
  });

  test('throws on invalid protobuf', () => {
    expect(() => decodeInstance(new Uint8Array([10, 200, 1, 65]))).toThrow();
  });
});

describe('the canonical body', () => {
  test('does not depend on the insertion order of maps', async () => {
    await forAll([body], { numRuns: 100 }, (client) => {
      const reversed = {
        ...client,
        metadata: new Map([...client.metadata].toReversed()),
        ports: new Map([...client.ports].toReversed()),
      };
      expect(encodeBody(reversed)).toEqual(encodeBody(client));
    });
  });

  test('sorts keys by their UTF-8 bytes, also outside the Basic Multilingual Plane', () => {
    const keys = ['\u{1f600}', '\uffee', 'z', 'é', ''];
    const encoded = encodeBody(bodyOf({ metadata: new Map(keys.map((key) => [key, 'v'])) }));
    const encoder = new TextEncoder();
    const byBytes = keys.toSorted((left, right) =>
      Buffer.compare(encoder.encode(left), encoder.encode(right)),
    );
    expect([...decodeInstance(encoded).metadata.keys()]).toEqual(byBytes);
  });

  test('keeps the order of tags, which is part of the record', () => {
    const one = encodeBody(bodyOf({ tags: ['x', 'y'] }));
    expect(one).not.toEqual(encodeBody(bodyOf({ tags: ['y', 'x'] })));
    expect(decodeInstance(one).tags).toEqual(['x', 'y']);
  });

  test('contains no leftovers from a failed encoding', () => {
    const expected = encodeBody(bodyOf());
    const broken = {
      ...bodyOf(),
      get tags(): never {
        throw new Error('no tags');
      },
    };
    expect(() => encodeBody(broken)).toThrow('no tags');
    expect(encodeBody(bodyOf())).toEqual(expected);
  });

  test('is not overwritten by later encodings', () => {
    const instanceIds = Array.from({ length: 2000 }, (_, n) => `payment-${n}`);
    const encoded = instanceIds.map((instanceId) => encodeBody({ ...bodyOf(), instanceId }));
    expect(encoded.map((bytes) => decodeInstance(bytes).instanceId)).toEqual(instanceIds);
    expect(new Set(encoded.map(({ buffer }) => buffer)).size).toBeLessThan(100);
  });
});

describe('withLastHeartbeat', () => {
  test('changes last_heartbeat_ms and nothing else', () => {
    const { apply, registry } = sessionOf();
    apply(register({ instanceId: 'a', tags: ['t'] }), { unixTimeMs: 5 });
    apply(setStatus('a', { maintenance: true }), { unixTimeMs: 6 });
    const record = registry.get('default', 'a');
    if (record === undefined) throw new Error('the instance was registered');
    const before = decodeInstance(record.encoded);
    expect(before.lastHeartbeatMs).toBe(6);
    const after = decodeInstance(withLastHeartbeat(record, 1_700_000_000_000));
    expect(after).toEqual({ ...before, lastHeartbeatMs: 1_700_000_000_000 });
    expect(decodeInstance(record.encoded)).toEqual(before);
  });
});

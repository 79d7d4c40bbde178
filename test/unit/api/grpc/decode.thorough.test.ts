// Differential tests of the decoders against another protobuf implementation, and fuzzing with
// arbitrary bytes.
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { defaultLimits } from '../../../support/default-limits.ts';
import { forAll } from '../../../support/properties.ts';
import { decode } from '../../../support/request-decoders.ts';
import type { ApiLimits } from '../../../../src/api/listener/limits.ts';
import { runSteps } from '../../../../src/shared/scheduling/time-slicing.ts';
import { TEXT_FIELDS } from '../../../../src/shared/model/instance/instance-fields.ts';
import { RegistryError } from '../../../../src/shared/model/protocol/registry-error.ts';
import { clientConstructors } from '../../../../src/shared/schema/clients.ts';

const { service } = clientConstructors().Registry;
const text = fc.string({ unit: 'binary', maxLength: 20 });
const uint32 = fc.integer({ min: 0, max: 2 ** 32 - 1 });
const counter = fc.integer({ min: 0, max: Number.MAX_SAFE_INTEGER });
const enumNumber = fc.integer({ min: -(2 ** 31), max: 2 ** 31 - 1 });
const pairs = fc.dictionary(fc.string({ maxLength: 8 }), text, { noNullPrototype: true });

const tls = { tls: fc.boolean(), tls_verify: fc.boolean(), tls_ca: text, tls_server_name: text };
const target = fc.oneof(
  fc.record({
    http: fc.record({
      path: text,
      port: uint32,
      method: text,
      headers: pairs,
      host: text,
      expected_statuses: text,
      body_contains: text,
      body: text,
      max_redirects: uint32,
      failure_body_bytes: uint32,
      warning_statuses: text,
      ...tls,
    }),
  }),
  fc.record({ tcp: fc.record({ port: uint32 }) }),
  fc.record({ grpc: fc.record({ port: uint32, service: text, ...tls }) }),
  fc.record({ reported: fc.record({ ttl_ms: uint32 }) }),
  fc.record({}),
);
const check = fc
  .tuple(
    fc.record({
      name: text,
      interval_ms: uint32,
      timeout_ms: uint32,
      failures_to_unhealthy: uint32,
      successes_to_healthy: uint32,
      initial_status: enumNumber,
      address: text,
      deregister_after_ms: uint32,
    }),
    target,
  )
  .map(([fields, spec]) => ({ ...fields, ...spec }));

/** The check in decoded form, with plain objects for maps. */
function decodedCheck({ name, ...fields }: Record<string, unknown>): object {
  const kind = ['http', 'tcp', 'grpc', 'reported'].find((one) => one in fields);
  const inCamelCase = Object.entries(kind === undefined ? {} : (fields[kind] as object)).map(
    ([key, value]) => [key.replaceAll(/_(.)/g, (_, letter: string) => letter.toUpperCase()), value],
  );
  return {
    name,
    target: kind && { kind, ...Object.fromEntries(inCamelCase) },
    intervalMs: fields['interval_ms'],
    timeoutMs: fields['timeout_ms'],
    failuresToUnhealthy: fields['failures_to_unhealthy'],
    successesToHealthy: fields['successes_to_healthy'],
    initialStatus: fields['initial_status'],
    address: fields['address'],
    deregisterAfterMs: fields['deregister_after_ms'],
  };
}

const texts = Object.fromEntries(TEXT_FIELDS.map(({ name }) => [name, text]));
const instance = fc.record({
  namespace: text,
  service_name: text,
  instance_id: text,
  host: text,
  port: uint32,
  status: enumNumber,
  metadata: pairs,
  tags: fc.array(text, { maxLength: 5 }),
  ...(texts as Record<(typeof TEXT_FIELDS)[number]['name'], typeof text>),
  weight: uint32,
  ports: fc.dictionary(fc.string({ maxLength: 8 }), uint32, { noNullPrototype: true }),
  checks: fc.array(check, { maxLength: 3 }),
  ttl_ms: uint32,
  generation: counter,
  registered_at_ms: counter,
  deregister_after_ms: uint32,
  maintenance: fc.boolean(),
  lifecycle: enumNumber,
  permanent: fc.boolean(),
  origin: fc.record({ source: text, agent: text, details: text }),
});

const registerOf = (fields: object) => service.Register.requestSerialize({ instance: fields });

const toObject = (map: ReadonlyMap<string, unknown>) => Object.fromEntries(map);

/** The bytes of one check, without the enclosing tags and lengths. */
const checkBytes = (one: object): Buffer => registerOf({ checks: [one] }).subarray(4);

function inOneCheck(...parts: readonly object[]): unknown {
  const content = Buffer.concat(parts.map(checkBytes));
  const inner = Buffer.concat([Buffer.from([0x72, content.length]), content]);
  const merged = Buffer.concat([Buffer.from([0x0a, inner.length]), inner]);
  return decode.register(merged, defaultLimits).instance?.checks;
}

/** Replaces the question mark with a byte that is invalid in UTF-8. */
function corrupt(message: Buffer): Buffer {
  const bytes = Buffer.from(message);
  bytes[bytes.indexOf('?')] = 0xff;
  return bytes;
}

describe('a decoder', () => {
  test('reads every client-settable field of an instance', async () => {
    await forAll([instance, text, counter], { numRuns: 100 }, (fields, requestId, ifGeneration) => {
      const bytes = service.Register.requestSerialize({
        instance: fields as never,
        request_id: requestId,
        if_generation: ifGeneration,
      });
      const decoded = decode.register(bytes, defaultLimits);
      expect(decoded).toMatchObject({ requestId, ifGeneration });
      const got = decoded.instance;
      const checks = got?.checks.map(({ target: spec, ...rest }) => ({
        ...rest,
        target: spec?.kind === 'http' ? { ...spec, headers: toObject(spec.headers) } : spec,
      }));
      expect(
        got && { ...got, checks, metadata: toObject(got.metadata), ports: toObject(got.ports) },
      ).toEqual({
        namespace: fields.namespace,
        serviceName: fields.service_name,
        instanceId: fields.instance_id,
        host: fields.host,
        port: fields.port,
        status: fields.status,
        registeredWeight: 0,
        permanent: fields.permanent,
        origin: fields.origin,
        metadata: fields.metadata,
        tags: fields.tags,
        ...Object.fromEntries(TEXT_FIELDS.map(({ name, key }) => [key, fields[name]])),
        weight: fields.weight,
        ports: fields.ports,
        checks: fields.checks.map(decodedCheck),
        ttlMs: fields.ttl_ms,
        deregisterAfterMs: fields.deregister_after_ms,
        lifecycle: fields.lifecycle,
      });
    });
  });

  test('merges repeated occurrences of a message, as protobuf requires', async () => {
    const some = fc.record(
      {
        service_name: text,
        host: text,
        port: uint32,
        metadata: pairs,
        tags: fc.array(text, { maxLength: 3 }),
      },
      { requiredKeys: ['metadata', 'tags'], noNullPrototype: true },
    );
    await forAll([some, some], { numRuns: 100 }, (first, second) => {
      const merged = {
        ...first,
        ...second,
        metadata: { ...first.metadata, ...second.metadata },
        tags: [...first.tags, ...second.tags],
      };
      const parts = Buffer.concat([registerOf(first), registerOf(second)]);
      expect(decode.register(parts, defaultLimits)).toEqual(
        decode.register(registerOf(merged), defaultLimits),
      );
    });
  });

  test('merges check targets of the same kind; otherwise the last kind wins', () => {
    expect(
      inOneCheck(
        { http: { path: '/a', headers: { a: '1' } } },
        { http: { port: 5, headers: { b: '2' } } },
      ),
    ).toMatchObject([
      {
        target: {
          path: '/a',
          port: 5,
          headers: new Map([
            ['a', '1'],
            ['b', '2'],
          ]),
        },
      },
    ]);
    expect(inOneCheck({ http: { path: '/a' } }, { tcp: {} })).toMatchObject([
      { target: { kind: 'tcp', port: 0 } },
    ]);
  });

  test('merges selectors, read options and members too', () => {
    const parts = [
      { selector: { services: ['a'], zone: 'z' }, read: { consistency: 2 } as never },
      { selector: { services: ['b'] }, read: { max_staleness_ms: 5 } as never },
    ];
    const watch = decode.watch(
      Buffer.concat(parts.map((part) => service.Watch.requestSerialize(part))),
      defaultLimits,
    );
    expect(watch.selector).toMatchObject({ services: ['a', 'b'], zone: 'z' });
    expect(watch.read).toMatchObject({ consistency: 2, maxStalenessMs: 5 });
    const { AddMember } = clientConstructors().Cluster.service;
    const { member } = decode.addMember(
      Buffer.concat([
        AddMember.requestSerialize({ member: { node_id: 'n4' } }),
        AddMember.requestSerialize({ member: { peer_address: 'n4:7401' } }),
      ]),
      defaultLimits,
    );
    expect(member).toMatchObject({ nodeId: 'n4', peerAddress: 'n4:7401' });
    // The shared default selector must not be mutated by a request.
    const lists = ['a', 'b'].map((name) => {
      const selector = { services: [name] };
      const bytes = service.ListInstances.requestSerialize({ selector });
      return decode.listInstances(bytes, defaultLimits).selector?.services;
    });
    expect(lists).toEqual([['a'], ['b']]);
  });

  test('reads selectors, packed and unpacked, and read options', async () => {
    const fields = fc.record({
      namespace: text,
      services: fc.array(text, { maxLength: 4 }),
      healthy_only: fc.boolean(),
      tags: fc.array(text, { maxLength: 4 }),
      metadata: pairs,
      zone: text,
      region: text,
      version: text,
      statuses: fc.array(enumNumber, { maxLength: 4 }),
    });
    await forAll(
      [fields, enumNumber, counter, uint32],
      { numRuns: 100 },
      (selector, consistency, rev, age) => {
        const bytes = service.Watch.requestSerialize({
          selector: selector as never,
          resume_token: 't',
          acknowledge: rev,
          read: { consistency, min_revision: rev, max_staleness_ms: age } as never,
          acknowledges: true,
        });
        const decoded = decode.watch(bytes, defaultLimits);
        expect(decoded).toMatchObject({
          resumeToken: 't',
          acknowledge: rev,
          acknowledges: true,
          read: { consistency, minRevision: rev, maxStalenessMs: age },
        });
        const got = decoded.selector;
        expect(got && { ...got, metadata: toObject(got.metadata) }).toEqual({
          namespace: selector.namespace,
          services: selector.services,
          healthyOnly: selector.healthy_only,
          tags: selector.tags,
          metadata: selector.metadata,
          zone: selector.zone,
          region: selector.region,
          version: selector.version,
          statuses: selector.statuses,
        });
      },
    );
    const unpacked = Buffer.from([0x0a, 4, 0x48, 2, 0x48, 4]);
    expect(decode.watch(unpacked, defaultLimits).selector?.statuses).toEqual([2, 4]);
  });

  test('reads beats with generations of any size', () => {
    const beats = [
      { namespace: 'n', instance_id: 'a', generation: '0' },
      { namespace: '', instance_id: 'b', generation: String(2 ** 32) },
      { namespace: '', instance_id: 'c', generation: String(Number.MAX_SAFE_INTEGER) },
      { namespace: '', instance_id: 'd', generation: '18446744073709551615' },
    ];
    const decoded = decode.heartbeat(service.Heartbeat.requestSerialize({ beats }), defaultLimits);
    expect(decoded.beats.map(({ generation }) => generation)).toEqual([
      0,
      2 ** 32,
      Number.MAX_SAFE_INTEGER,
      Number.MAX_SAFE_INTEGER,
    ]);
  });

  test('skips unknown fields', () => {
    const known = service.Deregister.requestSerialize({ instance_id: 'a' });
    const unknown = Buffer.from([0x98, 0x06, 0x01, 0xa2, 0x06, 0x02, 0x61, 0x62]);
    expect(decode.deregister(Buffer.concat([unknown, known]), defaultLimits).instanceId).toBe('a');
  });

  const decoders: Readonly<Record<string, (bytes: Buffer, limits: ApiLimits) => unknown>> = {
    decodeRegister: decode.register,
    decodeRegisterBatch: (bytes, limits) => runSteps(decode.registerBatch(bytes, limits)),
    decodeDeregister: decode.deregister,
    decodeSetStatus: decode.setStatus,
    decodeHeartbeat: decode.heartbeat,
    decodeGetInstance: decode.getInstance,
    decodeListInstances: decode.listInstances,
    decodeListServices: decode.listServices,
    decodeWatch: decode.watch,
    decodeHealthCheck: decode.healthCheck,
    decodeAddMember: decode.addMember,
    decodeMemberId: decode.memberId,
  };
  const valid = service.RegisterBatch.requestSerialize({
    instances: [{ service_name: 'web', metadata: { a: 'b' }, ports: { c: 1 }, tags: ['d'] }],
    request_id: 'r',
  });

  test.for(Object.entries(decoders))(
    '%s decodes or rejects arbitrary bytes (G18)',
    async ([, decoder]) => {
      const mangled = fc
        .tuple(fc.nat(valid.length - 1), fc.nat(255), fc.nat(valid.length))
        .map(([at, value, end]) => {
          const bytes = Buffer.from(valid);
          bytes[at] = value;
          return bytes.subarray(0, end);
        });
      const anything = fc.oneof(
        mangled,
        fc.uint8Array({ maxLength: 60 }).map((bytes) => Buffer.from(bytes)),
      );
      await forAll([anything], { numRuns: 400 }, (bytes) => {
        try {
          decoder(bytes, defaultLimits);
        } catch (error) {
          expect(error).toBeInstanceOf(RegistryError);
          expect((error as RegistryError).code).toBe('invalidArgument');
        }
      });
    },
  );

  test('names the field that has invalid UTF-8', () => {
    const headers = { 'x-who': '?' };
    const checks = [{ tcp: {} }, { http: { headers } }];
    const batch = { instances: [{}, { checks }] };
    expect(() =>
      runSteps(
        decode.registerBatch(corrupt(service.RegisterBatch.requestSerialize(batch)), defaultLimits),
      ),
    ).toThrow('instances[1].checks[1].http.headers: is not valid UTF-8');
    const beats = [{ instance_id: 'a' }, { instance_id: '?' }];
    expect(() =>
      decode.heartbeat(corrupt(service.Heartbeat.requestSerialize({ beats })), defaultLimits),
    ).toThrow('beats[1].instance_id: is not valid UTF-8');
  });

  test('discards elements far beyond the limit, but counts them all', () => {
    const tags = Array.from({ length: 30_000 }, () => 't');
    const bytes = service.Register.requestSerialize({ instance: { tags } });
    expect(() => decode.register(bytes, defaultLimits)).toThrow(
      'instance.tags: 30000 tags, limit 64',
    );
    const many = Array.from({ length: 20_000 }, () => ({}));
    expect(() =>
      decode.heartbeat(service.Heartbeat.requestSerialize({ beats: many }), defaultLimits),
    ).toThrow('beats: 20000 beats, limit 10000');
  });
});

// Differential tests of the instance fast path: whenever it returns a result, it matches normal
// validation.
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import protobuf from 'protobufjs/minimal.js';
import { defaultLimits } from '../../../support/default-limits.ts';
import { decode } from '../../../support/request-decoders.ts';
import { readInstanceFast } from '../../../../src/api/grpc/plain-instance.ts';
import type { ApiLimits } from '../../../../src/api/listener/limits.ts';
import { parseInstance, type RegisterItem } from '../../../../src/core/registry/index.ts';
import { clientConstructors } from '../../../../src/shared/schema/clients.ts';

const { service } = clientConstructors().Registry;

function fastPath(instance: Buffer, limits: ApiLimits = defaultLimits): RegisterItem | undefined {
  // More instances follow in a batch.
  const reader = protobuf.Reader.create(Buffer.concat([instance, Buffer.alloc(200, 'a')]));
  const item = readInstanceFast(reader, instance.length, limits);
  expect(reader.pos).toBe(item === undefined ? 0 : instance.length);
  return item && { ...item, body: Buffer.from(item.body) };
}

/** Decodes the instance in a Register request, which always takes the general path. */
function slowPath(instance: Buffer, limits: ApiLimits = defaultLimits): RegisterItem {
  const request = protobuf.Writer.create().uint32(0x0a).bytes(instance).finish();
  const input = decode.register(Buffer.from(request), limits).instance;
  if (input === undefined) throw new Error('the request has no instance');
  const item = parseInstance('instance', input, limits);
  return { ...item, body: Buffer.from(item.body) };
}

/** The bytes of an instance, without its tag and length prefix. */
function bytesOf(fields: object): Buffer {
  const reader = protobuf.Reader.create(service.Register.requestSerialize({ instance: fields }));
  reader.uint32();
  return Buffer.from(reader.bytes());
}

const TYPICAL = {
  service_name: 'payment',
  instance_id: 'payment-7d9c.b:1_x',
  host: '10.20.30.40',
  port: 8080,
  metadata: { build: '5f2c1a9e', owner: 'team', own: '' },
  tags: ['blue', 'canary'],
  version: '1.4.2',
  region: 'eu-west-1',
  zone: 'eu-west-1a',
  weight: 300,
  ttl_ms: 15_000,
};

describe('a typical instance', () => {
  test.each([
    ['every usual field', TYPICAL],
    ['only required fields', { service_name: 's', instance_id: 'i', host: '::1', port: 1 }],
    ['a namespace and a host name', { ...TYPICAL, namespace: 'shop', host: 'db-1.example' }],
    ['no TTL', { ...TYPICAL, ttl_ms: undefined, tags: [] }],
    ['no weight', { ...TYPICAL, weight: undefined, metadata: {} }],
  ])('with %s takes the fast path', (_, fields) => {
    const bytes = bytesOf(fields);
    expect(fastPath(bytes)).toEqual(slowPath(bytes));
  });

  test.each([
    ['a status', { ...TYPICAL, status: 'HEALTHY' }],
    ['checks', { ...TYPICAL, checks: [{ tcp: {} }] }],
    ['no expiry', { ...TYPICAL, ttl_ms: undefined, permanent: true }],
    ['an origin', { ...TYPICAL, origin: { source: 'consul' } }],
    ['a registered weight', { ...TYPICAL, registered_weight: 7 }],
    ['non-ASCII text', { ...TYPICAL, zone: 'Zürich' }],
    ['long text', { ...TYPICAL, metadata: { note: 'x'.repeat(200) } }],
    ['a duplicate tag', { ...TYPICAL, tags: ['a', 'b', 'a'] }],
  ])('with %s falls back to the general decoder', (_, fields) => {
    const bytes = bytesOf(fields);
    expect(fastPath(bytes)).toBeUndefined();
    expect(slowPath(bytes).serviceName).toBe('payment');
  });

  test('with a non-canonical varint falls back to the general decoder', () => {
    const bytes = bytesOf({ service_name: 's', instance_id: 'i', host: '::1', port: 8080 });
    const longer = Buffer.concat([bytes.subarray(0, -1), Buffer.from([0x80 | 63, 0])]);
    expect(fastPath(longer)).toBeUndefined();
    expect(slowPath(longer)).toEqual(fastPath(bytes));
  });

  test.each([
    ['service_name', 'Payment'],
    ['service_name', '-a'],
    ['service_name', 'a-'],
    ['service_name', ''],
    ['instance_id', '.'],
    ['instance_id', '..'],
    ['instance_id', 'a/b'],
    ['host', '10.20.30.256'],
    ['host', '10.20.30.04'],
    ['host', '10.20.30'],
    ['host', '10.20..30'],
    ['host', '10.20.30.40.'],
    ['host', 'http://a'],
    ['port', 65_536],
    ['port', 0],
    ['weight', 65_536],
    ['ttl_ms', 1],
    ['ttl_ms', 4_000_000_000],
    ['metadata', { '': 'x' }],
    ['tags', ['']],
    ['tags', Array.from({ length: 65 }, (_, at) => `t${at}`)],
    ['metadata', Object.fromEntries(Array.from({ length: 65 }, (_, at) => [`k${at}`, '']))],
  ])('whose %s is %j is rejected by validation', (field, value) => {
    const bytes = bytesOf({ ...TYPICAL, [field]: value });
    expect(fastPath(bytes)).toBeUndefined();
    expect(() => slowPath(bytes)).toThrow(`instance.${field}`);
  });
});

const texts = [
  '',
  'a',
  'shop',
  'a-b',
  '-',
  'A',
  '.',
  '..',
  '1.2.3.4',
  '01.2.3.4',
  'é',
  'x'.repeat(127),
  'x'.repeat(128),
];
const mostly = <T>(good: readonly T[], other: fc.Arbitrary<T>): fc.Arbitrary<T> =>
  fc.oneof({ weight: 30, arbitrary: fc.constantFrom(...good) }, other);
const unusual = fc.oneof(fc.constantFrom(...texts), fc.string({ maxLength: 6 }));
const text = mostly(['', 'v1', '1.2'], unusual);
const name = mostly(['shop', 'a-b', 'x1', 'c', 'x'], unusual);
const host = mostly(['10.0.0.1', 'db.example', '::1'], unusual);
const numbers = fc.oneof(fc.constantFrom(0, 1, 127, 128, 65_535, 65_536), fc.nat());
const number = mostly([8080, 50, 40_000], numbers);
const pairs = fc.array(fc.tuple(name, text), { maxLength: 4 });

const field = {
  text: (number_: number, value: string) => (writer: protobuf.Writer) =>
    writer.uint32((number_ << 3) | 2).string(value),
  number: (number_: number, value: number) => (writer: protobuf.Writer) =>
    writer.uint32(number_ << 3).uint32(value),
  pair:
    ([key, value]: readonly [string, string]) =>
    (writer: protobuf.Writer) =>
      writer.uint32(0x3a).fork().uint32(0x0a).string(key).uint32(0x12).string(value).ldelim(),
};

/** Nearly valid fields, each of which may be missing, duplicated or out of order. */
const nearlyValid = fc
  .tuple(
    fc.option(name),
    fc.tuple(name, name, host, number),
    pairs,
    fc.array(name, { maxLength: 3 }),
    fc.tuple(text, text, text, fc.option(number), fc.option(number)),
  )
  .map(([namespace, [one, id, at, port], map, tags, [version, region, zone, weight, ttl]]) => [
    ...(namespace === null ? [] : [field.text(1, namespace)]),
    field.text(2, one),
    field.text(3, id),
    field.text(4, at),
    field.number(5, port),
    ...map.map(field.pair),
    ...tags.map((tag) => field.text(8, tag)),
    ...(version === '' ? [] : [field.text(9, version)]),
    ...(region === '' ? [] : [field.text(10, region)]),
    ...(zone === '' ? [] : [field.text(11, zone)]),
    ...(weight === null ? [] : [field.number(12, weight)]),
    ...(ttl === null ? [] : [field.number(15, ttl)]),
  ]);

const small: ApiLimits = {
  ...defaultLimits,
  labelBytes: 4,
  instanceIdBytes: 8,
  tags: 1,
  metadataPairs: 2,
  metadataKeyBytes: 3,
  metadataValueBytes: 4,
  versionBytes: 2,
  recordBytes: 60,
  weight: 50,
  ttlMinMs: 40_000,
};

test('a nearly valid instance decodes as on the general path, or falls back to it', async () => {
  let hits = 0;
  await fc.assert(
    fc.property(
      nearlyValid,
      fc.nat(),
      fc.nat(),
      fc.integer({ min: 0, max: 5 }),
      (fields, one, other, kind) => {
        const order = [...fields];
        const [from, to] = [one % order.length, other % order.length];
        const moved = order[from];
        if (kind === 1 && moved) order.splice(to, 0, moved);
        if (kind === 2 && moved) order.splice(to, 0, ...order.splice(from, 1));
        const writer = protobuf.Writer.create();
        for (const write of order) write(writer);
        const bytes = Buffer.from(writer.finish());
        if (kind === 3) bytes[one % bytes.length] = other % 256;
        const message = kind === 4 ? bytes.subarray(0, one % bytes.length) : bytes;
        for (const limits of [defaultLimits, small]) {
          const item = fastPath(message, limits);
          if (item === undefined) continue;
          hits += 1;
          expect(item).toEqual(slowPath(message, limits));
        }
      },
    ),
    { numRuns: 3000 },
  );
  expect(hits).toBeGreaterThan(100);
});

// The registration payload. Every system gets the same bytes, for a fair comparison.
import protobuf from 'protobufjs/minimal.js';

/**
 * An encoded rollcall.v1.Instance of about 200 bytes: host, port, three metadata pairs, two tags,
 * zone, version, TTL.
 */
export function instanceValue(service: string, id: string, version = '1.4.2'): Uint8Array {
  const writer = protobuf.Writer.create();
  writer.uint32(0x12).string(service).uint32(0x1a).string(id);
  writer.uint32(0x22).string('127.2.30.40').uint32(0x28).uint32(8080);
  for (const [key, value] of metadata) {
    writer.uint32(0x3a).fork().uint32(0x0a).string(key).uint32(0x12).string(value).ldelim();
  }
  for (const tag of ['blue', 'canary']) writer.uint32(0x42).string(tag);
  writer.uint32(0x4a).string(version).uint32(0x52).string('eu-west-1');
  writer.uint32(0x5a).string('eu-west-1a').uint32(0x78).uint32(ttlMs);
  return writer.finish();
}

const metadata: readonly (readonly [string, string])[] = [
  ['build', '5f2c1a9e8d7b6c5a4f3e2d1c0b9a8f7e6d5c4b3a'],
  ['owner', 'payments-platform-team'],
  ['protocol', 'grpc'],
];
/** Rollcall's maximum batch size. */
export const batchSize = 1000;
/** Longer than any run, so that expiry is not measured. */
export const ttlMs = 3_600_000;

/** Wraps the shared payload in RegisterRequest{instance = 1} without re-encoding it. */
export function registerRequest(service: string, id: string, version?: string): Uint8Array {
  return protobuf.Writer.create()
    .uint32(0x0a)
    .bytes(instanceValue(service, id, version))
    .finish();
}

interface Batch {
  readonly service: string;
  readonly ids: readonly string[];
}

/** One service of 1000 instances per batch, with unordered ids like those of pods. */
export function batchesOf(count: number, name: string): readonly Batch[] {
  const idAt = (n: number): string =>
    `${name}-${(Math.imul(n, 0x9e3779b1) >>> 0).toString(36).padStart(7, '0')}`;
  return Array.from({ length: Math.ceil(count / batchSize) }, (_, batch) => ({
    service: `${name}-${batch}`,
    ids: Array.from({ length: Math.min(batchSize, count - batch * batchSize) }, (_unused, at) =>
      idAt(batch * batchSize + at),
    ),
  }));
}

/** RegisterBatchRequest{instances = 1}. */
export function registerBatchRequest(service: string, ids: readonly string[]): Uint8Array {
  const writer = protobuf.Writer.create();
  for (const id of ids) writer.uint32(0x0a).bytes(instanceValue(service, id));
  return writer.finish();
}

/** The service for DNS queries, with one instance per host. */
export const dnsService = {
  service: 'payment',
  domain: 'payment.default.svc.cluster.local',
  hosts: ['127.1.0.1', '127.1.0.2', '127.1.0.3'],
  port: 8080,
} as const;

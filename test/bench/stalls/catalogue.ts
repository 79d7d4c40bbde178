// The catalogue of the stall benchmark, and the expensive values for request fields.
import type { RegistryClient } from '../../../src/client/index.ts';
import { pollUntil } from '../../support/poll.ts';
import { batchSize, ttlMs } from '../targets/payload.ts';

const INSTANCES = 200_000;
const LARGE_SERVICE = 20_000;
const SERVICES = 20_000;
/**
 * The journal keeps 100,000 changes. The ring is set to half, so that old revisions need the
 * journal.
 */
export const RING_CHANGES = 50_000;

export function instanceAt(index: number, version = '1.4.2') {
  const isLarge = index % (INSTANCES / LARGE_SERVICE) === 0;
  const id = `pod-${(Math.imul(index, 0x9e3779b1) >>> 0).toString(36)}`;
  return {
    service_name: isLarge ? 'large' : `service-${Math.floor(index / 10) % SERVICES}`,
    instance_id: id,
    host: `127.${1 + (index >> 16)}.${(index >> 8) & 255}.${index & 255}`,
    port: 8080,
    tags: isLarge ? ['blue', id] : ['blue', 'canary'],
    metadata: { build: '5f2c1a9e8d7b6c5a4f3e2d1c0b9a8f7e6d5c4b3a', owner: 'payments-platform' },
    version,
    zone: 'eu-west-1a',
    ttl_ms: ttlMs,
  };
}

/** Revisions that lie 40,000 changes back (in the ring), and 90,000 (only in the journal). */
export interface Revisions {
  readonly recent: string;
  readonly old: string;
}

/** Registers the instances, or changes them if they exist. */
export async function fill(client: RegistryClient, version: string): Promise<Revisions> {
  const revisions: string[] = [];
  for (let from = 0; from < INSTANCES; from += batchSize) {
    const instances = Array.from({ length: batchSize }, (_, at) => instanceAt(from + at, version));
    const register = async (): Promise<boolean> =>
      revisions.push((await client.registerBatch({ instances })).revision) > 0;
    await pollUntil(register, { what: 'a batch to be registered', timeoutMs: 60_000 });
  }
  return { recent: revisions.at(-41) ?? '', old: revisions.at(-91) ?? '' };
}

const pairs = (count: number, value: string): Record<string, string> =>
  Object.fromEntries(Array.from({ length: count }, (_, at) => [`k${at}`, value]));

/** A batch of just under 1 MiB as JSON, made of as many short fields as fit. */
const denseBatch = Array.from({ length: batchSize }, (_, at) => ({
  ...instanceAt(at),
  service_name: 'dense',
  instance_id: `dense-${at}`,
  metadata: pairs(48, 'v'),
  tags: Object.keys(pairs(48, '')),
}));

export type Fields = Readonly<Record<string, unknown>>;

/**
 * Sets of field values, by the names that RPCs and routes use. Each request is sent once with every
 * set of which it has at least one field.
 */
export function profiles({ recent, old }: Revisions, resumeToken: string): Record<string, Fields> {
  const all = { namespace: '*', service_name: '*', page_size: 1000 };
  const { instance_id } = instanceAt(0);
  return {
    'large service': {
      service_name: 'large',
      services: ['large'],
      service: 'large',
      page_size: 1000,
    },
    everything: all,
    'no match': { ...all, tags: ['absent'], tag: 'absent' },
    'recent revision': { ...all, at_revision: recent },
    'old revision': { ...all, at_revision: old },
    'old instance': { instance_id, id: instance_id, at_revision: old },
    'one instance': { instance_id, id: instance_id },
    'unknown instance': { instance_id: 'pod-unknown', id: 'pod-unknown' },
    'unknown service': { service_name: 'service-absent' },
    resumed: { ...all, tags: ['absent'], tag: 'absent', resume_token: resumeToken },
    reflection: { file_containing_symbol: 'rollcall.v1.Registry' },
    batch: { instances: denseBatch },
    beats: {
      beats: Array.from({ length: 10_000 }, (_, at) => ({
        instance_id: instanceAt(at).instance_id,
      })),
    },
  };
}

const instance = (fields: object): string => JSON.stringify([{ ...instanceAt(0), ...fields }]);

/** Bodies of about `bytes` that are expensive to parse. */
export function hostileBodies(bytes: number): Record<string, string> {
  const size = Math.min(bytes, 128 * 1024) - 1024;
  return {
    'repeated form field': 'tags=a&'.repeat(bytes / 7),
    'long duration': instance({ ttl_ms: `${'1'.repeat(size)}!` }),
    'many pairs': instance({ metadata: pairs(size / 12, '') }),
    'many checks': instance({ checks: Array.from({ length: size / 7 }, () => 'tcp') }),
    'many elements': `[${'1,'.repeat(bytes / 2 - 2)}1]`,
    'many keys': JSON.stringify({ instances: [], ...pairs(size / 12, '') }),
    'deep nesting': '['.repeat(size),
  };
}

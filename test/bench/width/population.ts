// The instances among which an operation is measured, and their history.
import type { RegistryClient } from '../../../src/client/index.ts';
import { pollUntil } from '../../support/poll.ts';
import { batchSize } from '../targets/payload.ts';

/** `small`: services of ten instances. `large`: one service has all of them. */
export const SHAPES = ['small', 'large'] as const;

export interface Population {
  readonly shape: (typeof SHAPES)[number];
  readonly size: number;
}

const SMALL_SERVICE = 10;
const PER_HOST = 8;
const TEAMS = 100;
/** The capacity of the journal, and of the ring of recent changes. */
const HISTORY_CHANGES = 100_000;

/** The number of instances in the service `web`, and in the registry. */
export const instanceCounts = ({ shape, size }: Population) => ({
  service: shape === 'large' ? size : SMALL_SERVICE,
  registry: size,
});

/**
 * The samples name the service `web`, its instances `subject` and `web-1` to `web-9`, and the host
 * 127.1.0.1 of `subject`. These names sort last, so that a scan cannot end early.
 */
export function instanceAt({ shape, size }: Population, index: number, build = 0) {
  const services = size / SMALL_SERVICE;
  const service = index % services;
  const host = Math.floor(index / PER_HOST) + 1;
  const named = index === 0 ? 'subject' : `web-${index / services}`;
  return {
    service_name: shape === 'large' || service === 0 ? 'web' : `service-${service}`,
    instance_id: service === 0 ? named : `pod-${(Math.imul(index, 0x9e3779b1) >>> 0).toString(36)}`,
    host: `127.1.${host >> 8}.${host & 255}`,
    // Above the ephemeral ports, so that nothing listens there.
    port: 61_000 + (index % PER_HOST),
    version: index % 3 === 0 ? 'v2' : 'v1',
    zone: `zone-${index % 7}`,
    tags: ['blue', `team-${service % TEAMS}`],
    metadata: { app: `app-${service}`, build: String(build) },
    ttl_ms: 3_600_000,
  };
}

/** Ten instances of a service that has the same size in every population. */
export const smallService = (name: string): ReturnType<typeof instanceAt>[] =>
  Array.from({ length: SMALL_SERVICE }, (_, at) => ({
    ...instanceAt({ shape: 'small', size: SMALL_SERVICE }, at),
    service_name: name,
    instance_id: `${name}-${at}`,
    host: `127.2.0.${at + 1}`,
    metadata: { app: name, build: '0' },
  }));

/** Registers the instances and the service `zoo`, and changes them until the history is full. */
export async function populate(client: RegistryClient, population: Population): Promise<void> {
  const { size } = population;
  for (let from = 0; from < size + HISTORY_CHANGES; from += batchSize) {
    const instances = Array.from({ length: batchSize }, (_, at) =>
      instanceAt(population, (from + at) % size, Math.floor((from + at) / size)),
    );
    const register = (): Promise<boolean> => client.registerBatch({ instances }).then(() => true);
    await pollUntil(register, { what: 'a batch to be registered' });
  }
  await client.registerBatch({ instances: smallService('zoo') });
}

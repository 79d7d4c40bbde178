// Sample data for the console: the services of a small company.
import type { SampleInstance } from './console-fixture.ts';

interface Sample {
  readonly count: number;
  readonly port: number;
  readonly versions: readonly string[];
  readonly tags: readonly string[];
}

const services: Readonly<Record<string, Sample>> = {
  basket: { count: 6, port: 8080, versions: ['3.1.0'], tags: ['http', 'public'] },
  catalogue: { count: 9, port: 8080, versions: ['2.14.2', '2.14.3'], tags: ['http', 'public'] },
  'image-resize': { count: 4, port: 9000, versions: ['0.9.1'], tags: ['grpc'] },
  ledger: { count: 3, port: 7070, versions: ['5.0.2'], tags: ['grpc', 'pci'] },
  mail: { count: 2, port: 2525, versions: ['1.8.0'], tags: ['smtp'] },
  payment: { count: 12, port: 8443, versions: ['4.2.0', '4.1.7'], tags: ['http', 'pci'] },
  recommendations: { count: 5, port: 9000, versions: ['0.31.0'], tags: ['grpc', 'canary'] },
  search: { count: 8, port: 9200, versions: ['8.2.1'], tags: ['http'] },
  sessions: { count: 3, port: 6379, versions: ['7.2'], tags: ['redis'] },
  shipping: { count: 4, port: 8080, versions: ['1.0.19'], tags: ['http'] },
};
const zones = ['eu-1a', 'eu-1b', 'eu-1c'];

export const sample: readonly SampleInstance[] = Object.entries(services).flatMap(
  ([service, { count, port, versions, tags }], row) =>
    Array.from({ length: count }, (_, position) => ({
      service_name: service,
      instance_id: `${service}-${position + 1}`,
      host: `10.0.${row + 1}.${position + 10}`,
      port,
      version: versions[position % versions.length] ?? '',
      region: 'eu-1',
      zone: zones[position % zones.length] ?? '',
      tags,
      metadata: { commit: `${(row * 7919 + 40_961).toString(16)}f`, team: service.slice(0, 4) },
      ...(service === 'recommendations' && position === 4 ? { status: 'starting' } : {}),
    })),
);

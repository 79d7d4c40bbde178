// The .proto files are found from every location of the code, and their field numbers are stable.
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { clientConstructors } from '../../../../src/shared/schema/clients.ts';
import { protoDirectory } from '../../../../src/shared/schema/protos.ts';
import { publicProtos } from '../../../support/public-protos.ts';
import { serviceNames } from '../../../../src/shared/schema/service-names.ts';
import {
  INSTANCE_FIELD,
  ORIGIN_FIELD,
} from '../../../../src/shared/model/instance/instance-fields.ts';
import { rawService } from '../../../support/raw-service.ts';

interface Descriptor {
  readonly type: { readonly field: readonly { readonly name: string; readonly number: number }[] };
}
const numbersOf = (message: string): Record<string, number> => {
  const descriptor = publicProtos()[`rollcall.v1.${message}`] as unknown as Descriptor;
  return Object.fromEntries(descriptor.type.field.map(({ name, number }) => [name, number]));
};

describe('the proto folder', () => {
  test('is found above the source', () => {
    expect(protoDirectory()).toBe(join(import.meta.dirname, '../../../../proto'));
  });

  test('provides typed clients for both services', () => {
    expect(clientConstructors().Registry.service.Watch.path).toBe('/rollcall.v1.Registry/Watch');
    expect(clientConstructors().Cluster.service.Status.path).toBe('/rollcall.v1.Cluster/Status');
  });

  test('defines every API method with its streaming mode', () => {
    const kinds = Object.entries(rawService(serviceNames.registry)).map(
      ([name, { requestStream, responseStream }]) =>
        `${requestStream ? 'stream ' : ''}${name}${responseStream ? ' stream' : ''}`,
    );
    expect(kinds).toEqual([
      'Register',
      'RegisterBatch',
      'Deregister',
      'Heartbeat',
      'stream HeartbeatStream stream',
      'SetStatus',
      'ReportCheck',
      'GetInstance',
      'ListInstances',
      'ListServices',
      'stream Watch stream',
      'Explain',
      'History',
      'ListHostNames',
      'ListAgentMaintenance',
      'EndAgentMaintenance',
      'ListEmptyServices',
      'RetireService',
      'ListCallers',
    ]);
    expect(Object.keys(rawService(serviceNames.health))).toEqual(['Check', 'List', 'Watch']);
  });

  test('agrees with the field table about the numbers of an instance', () => {
    expect(INSTANCE_FIELD).toEqual(numbersOf('Instance'));
    expect(ORIGIN_FIELD).toEqual(numbersOf('Origin'));
  });

  test('keeps the field numbers that external clients depend on', () => {
    expect(numbersOf('WatchResponse')).toEqual({
      revision: 1,
      resume_token: 2,
      reset: 3,
      more: 4,
      changes: 5,
      age_ms: 6,
      membership_index: 7,
      call_policies: 8,
      unreadable_services: 9,
      exempt_services: 10,
    });
    expect(numbersOf('Selector')).toEqual({
      namespace: 1,
      services: 2,
      healthy_only: 3,
      tags: 4,
      metadata: 5,
      zone: 6,
      region: 7,
      version: 8,
      statuses: 9,
    });
  });
});

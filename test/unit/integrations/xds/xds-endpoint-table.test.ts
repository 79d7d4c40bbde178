// The limit on the instances of one xDS resource.
import { expect, test } from 'vitest';
import { EndpointTable } from '../../../../src/integrations/xds/endpoint-table.ts';
import { MAX_XDS_INSTANCES } from '../../../../src/shared/model/routing/endpoint.ts';
import type { InstanceRecord } from '../../../../src/core/registry/index.ts';

/** The fields that the table reads: host (4), port (5) and weight (12). */
function recordAt(host: string): InstanceRecord {
  const encoded = Buffer.from([0x22, host.length, ...Buffer.from(host), 0x28, 80, 0x60, 1]);
  return { status: 'healthy', encoded } as Partial<InstanceRecord> as InstanceRecord;
}

test('an instance beyond the limit is listed once another one leaves', () => {
  const table = new EndpointTable('', { isGrpc: false, zone: '' });
  const first = recordAt('10.0.0.1');
  for (let id = 0; id < MAX_XDS_INSTANCES; id++) table.update(String(id), first);
  table.update('gone', recordAt('10.0.0.2'));
  table.update('late', recordAt('10.0.0.3'));
  table.update('gone', undefined);
  expect(table.encoded.includes('10.0.0.3')).toBe(false);
  table.update('0', undefined);
  expect(['10.0.0.2', '10.0.0.3'].map((host) => table.encoded.includes(host))).toEqual([
    false,
    true,
  ]);
});

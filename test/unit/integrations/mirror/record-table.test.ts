// The ids of mirrored records, and the writes that the record table derives from both sides.
import { expect, test } from 'vitest';
import { isInstanceId } from '../../../../src/shared/model/values/text.ts';
import { localId } from '../../../../src/integrations/mirror/record.ts';
import { RecordTable } from '../../../../src/integrations/mirror/record-table.ts';
import type { RecordFields, SourceRecord } from '../../../../src/integrations/mirror/source.ts';
import type { WatchResponse__Output } from '../../../../src/shared/schema/gen/rollcall/v1/WatchResponse.ts';

const FIELDS: RecordFields = {
  service_name: 'payment-west',
  host: '127.0.0.1',
  port: 80,
  metadata: { b: '2', a: '1' },
  tags: [],
  version: '',
  region: '',
  zone: '',
  weight: 100,
  ports: {},
};

const source = (id: string, changes: Partial<SourceRecord> = {}): SourceRecord => ({
  namespace: 'default',
  id,
  lifecycle: 'SERVING',
  fields: FIELDS,
  ...changes,
});

const local = (id: string, changes: object = {}): object => ({
  ...FIELDS,
  namespace: 'default',
  instance_id: id,
  metadata: { a: '1', 'rollcall.mirror': 'west', b: '2' },
  lifecycle: 'SERVING',
  ttl_ms: 30_000,
  generation: '1',
  registered_weight: 0,
  ...changes,
});

const ignore = (): void => undefined;

function tableWith(records: readonly SourceRecord[], instances: readonly object[]) {
  const listener = { onDirty: ignore, onWithdrawn: ignore, onSkipped: ignore };
  const table = new RecordTable({ name: 'west', staleAfterMs: 30_000 }, listener);
  const receive = (revision: number, puts: readonly object[], reset = false): void => {
    const changes = puts.map((instance) => ({ kind: 'PUT', instance }));
    const message = { revision: String(revision), reset, more: false, changes };
    table.applyLocal(message as unknown as WatchResponse__Output);
  };
  receive(1, instances, true);
  table.beginSnapshot();
  for (const record of records) table.put(record);
  table.endSnapshot();
  const writes = (): string[] =>
    [...table.dirty].flatMap((entry) => {
      const write = table.plan(entry);
      return write === undefined ? [] : `${write.kind} ${entry.id}`;
    });
  return { table, receive, writes };
}

test('an id is hashed if it is too long or invalid, and stays distinct', () => {
  const long = 'x'.repeat(123);
  const sourceIds = [long, `${long}1`, `${long}2`, 'p1@pay', 'p1_pay', 'p1/pay', 'ü'];
  const ids = sourceIds.map((id) => localId('west', id));
  expect(ids.filter((id) => !isInstanceId(id, 128))).toEqual([]);
  expect(new Set(ids).size).toBe(sourceIds.length);
  expect(ids[0]).toBe(`west:${long}`);
  // Another version must compute the same id, or an upgrade would replace the records.
  expect(ids[3]).toBe('west:p1_pay.9a544da184dfbfde2467');
});

test('equal records need no write, whatever the order of their metadata', () => {
  expect(tableWith([source('a')], [local('west:a')]).writes()).toEqual([]);
  expect(tableWith([source('a')], [local('west:a', { port: 81 })]).writes()).toEqual([
    'register west:a',
  ]);
});

test('the weight and status that a local split reports are no difference', () => {
  const split = local('west:a', { weight: 6000, registered_weight: 100, status: 'STARTING' });
  expect(tableWith([source('a')], [split]).writes()).toEqual([]);
});

test('local copies and the records of other owners are never removed', () => {
  const others = [
    local('west:a@payment'),
    local('west:b', { metadata: {} }),
    local('west:c', { metadata: { 'rollcall.mirror': 'north' } }),
    local('unprefixed'),
  ];
  const { table, writes } = tableWith([], [...others, local('west:own')]);
  expect(writes()).toEqual(['remove west:own']);
  expect(table.records).toBe(1);
});

test('an instance leaves rotation by a status change, even if other fields changed too', () => {
  const draining = source('a', { lifecycle: 'DRAINING', fields: { ...FIELDS, port: 81 } });
  expect(tableWith([draining], [local('west:a')]).writes()).toEqual(['status west:a']);
});

test('a local change older than the last write is ignored', () => {
  const { table, receive, writes } = tableWith([source('a')], [local('west:a')]);
  for (const entry of table.entries()) table.observe(entry, 5, entry.actual);
  receive(4, [local('west:a', { port: 81 })]);
  expect(writes()).toEqual([]);
  receive(6, [local('west:a', { port: 81 })]);
  expect(writes()).toEqual(['register west:a']);
});

test('a local reset reveals the records that were removed meanwhile', () => {
  const { receive, writes } = tableWith(
    [source('a'), source('b')],
    [local('west:a'), local('west:b')],
  );
  receive(9, [local('west:b')], true);
  expect(writes()).toEqual(['register west:a']);
});

test('a source snapshot removes records only when it is complete', () => {
  const { table, writes } = tableWith(
    [source('a'), source('b')],
    [local('west:a'), local('west:b')],
  );
  table.beginSnapshot();
  table.put(source('a'));
  table.beginSnapshot();
  table.put(source('b'));
  expect(writes()).toEqual([]);
  table.endSnapshot();
  expect(writes()).toEqual(['remove west:a']);
});

// The mapping from EndpointSlices to records.
import { expect, test } from 'vitest';
import { SERVICES, SLICES } from '../../../../src/integrations/kubernetes/objects.ts';
import { PodExporter } from '../../../../src/integrations/kubernetes/pod-exporter.ts';
import { SkippedItems } from '../../../../src/integrations/mirror/skipped-items.ts';
import type { SourceRecord } from '../../../../src/integrations/mirror/source.ts';
import { podEndpoint, serviceObject, sliceObject } from '../../../support/kubernetes-objects.ts';

const slice = (...args: Parameters<typeof sliceObject>) => SLICES.parse(sliceObject(...args));
const pod = podEndpoint('p', '192.0.2.1');
const ports = [
  { name: 'http', port: 80 },
  { name: 'admin', port: 81 },
];

function start() {
  const records = new Map<string, SourceRecord>();
  const clock = { nowMs: 0, now: () => clock.nowMs };
  const skipped = new SkippedItems(clock.now, () => undefined);
  const sink = {
    beginSnapshot: () => records.clear(),
    put: (record: SourceRecord) => void records.set(record.id, record),
    remove: (_namespace: string, id: string) => void records.delete(id),
    endSnapshot: () => undefined,
  };
  const only = [{ namespace: 'default', service: 'web*' }];
  const exporter = new PodExporter({ sink, skipped, only, runtime: clock });
  exporter.labelled.replace([]);
  exporter.replace([]);
  const shown = () =>
    [...records.values()].map(({ id, fields, lifecycle }) => `${id} ${fields.host} ${lifecycle}`);
  return { exporter, records, clock, skipped, shown };
}

test.for([
  [{}, 'SERVING'],
  [{ ready: false }, 'STARTING'],
  [{ ready: true, terminating: true }, 'DRAINING'],
] as const)('the conditions %j mean %s', ([conditions, lifecycle]) => {
  const { exporter, shown } = start();
  exporter.put(slice('web', 'a', [podEndpoint('p', '192.0.2.1', conditions)]));
  expect(shown()).toEqual([`web:p 192.0.2.1 ${lifecycle}`]);
});

test('a record has the ports, zone and labels, and only selected services have records', () => {
  const { exporter, records } = start();
  const labels = { team: 'shop', 'rollcall.datacenter': 'west' };
  exporter.replace([
    slice('web', 'a', [{ addresses: ['192.0.2.1'], zone: 'z' }], { ports, labels }),
    slice('web', 'new', null, { ports: null }),
    slice('web2', 'b', [pod], { ports, labels: { 'rollcall/port': 'admin' } }),
    slice('other', 'c', [pod]),
  ]);
  expect(
    [...records.values()].map(({ id, fields }) => [
      id,
      fields.port,
      fields.ports,
      fields.zone,
      fields.metadata,
    ]),
  ).toEqual([
    ['web:192.0.2.1', 80, { http: 80, admin: 81 }, 'z', { team: 'shop' }],
    ['web2:p', 81, { http: 80, admin: 81 }, '', {}],
  ]);
});

test('a pod in several slices has one record, which prefers IPv4 and outlives each slice', () => {
  const { exporter, shown } = start();
  const v6 = slice('web', 'a', [podEndpoint('p', '2001:db8::1')], { addressType: 'IPv6' });
  const outdated = slice('web', 'b', [podEndpoint('p', '192.0.2.1', { ready: false })]);
  const current = slice('web', 'c', [pod]);
  exporter.replace([v6, outdated, current]);
  const states = [current, outdated, v6].map((one) => {
    const before = shown();
    exporter.remove(one);
    return before;
  });
  expect([...states, shown()]).toEqual([
    ['web:p 192.0.2.1 SERVING'],
    ['web:p 192.0.2.1 STARTING'],
    ['web:p 2001:db8::1 SERVING'],
    [],
  ]);
});

test('a pod keeps its record while a change of the ports moves it to another slice', () => {
  const { exporter, records, clock } = start();
  const [moved, deleted] = [podEndpoint('moved', '192.0.2.2'), podEndpoint('deleted', '192.0.2.3')];
  exporter.replace([slice('web', 'a', [moved, deleted]), slice('web', 'b', [pod])]);
  exporter.put(slice('web', 'a', [pod], { ports }));
  exporter.flush();
  expect(records.size).toBe(3);
  exporter.put(slice('web', 'b', [moved], { ports }));
  clock.nowMs += 2000;
  exporter.flush();
  expect([...records.keys()]).toEqual(['web:moved', 'web:p']);
});

test('the default main port is the first of all slices, in any order of events', () => {
  const { exporter, records, clock, skipped } = start();
  const metrics = { name: 'metrics', port: 9090 };
  const complete = slice('web', 'a', [pod], { ports: [{ name: 'http', port: 80 }, metrics] });
  const partial = slice('web', 'b', [podEndpoint('q', '192.0.2.2')], { ports: [metrics] });
  const shown = () => [...records.values()].map(({ id, fields }) => `${id} ${fields.port}`);
  exporter.replace([partial, complete]);
  expect(shown()).toEqual(['web:p 80']);
  exporter.replace([partial]);
  exporter.put(complete);
  expect(records.size).toBe(2);
  clock.nowMs += 2000;
  exporter.flush();
  expect(shown()).toEqual(['web:p 80']);
  expect([...skipped.problems.values()].join()).toContain('web:q: it has no port named http');
});

test('a pod without the main port is reported until it is gone', () => {
  const { exporter, records, skipped } = start();
  const portless = slice('web', 'a', [pod], { ports: null });
  exporter.replace([portless, slice('web2', 'b', [pod], { labels: { 'rollcall/port': 'grpc' } })]);
  expect([records.size, ...skipped.problems.values()]).toEqual([
    0,
    'export of default/web:p: it has no port: add one to the Service',
    'export of default/web2:p: it has no port named grpc: check the label rollcall/port',
  ]);
  exporter.remove(portless);
  expect(skipped.problems.size).toBe(1);
  exporter.replace([]);
  expect(skipped.problems.size).toBe(0);
});

test("the main port is the Service's first TCP port, even if the slice arrives first", () => {
  const { exporter, records } = start();
  const all = [{ name: 'a', port: 53, protocol: 'UDP' }, ...ports];
  const labels = { 'endpointslice.kubernetes.io/managed-by': 'endpointslice-controller.k8s.io' };
  exporter.put(slice('web', 'a', [pod], { ports: all.toReversed(), labels }));
  expect(records.size).toBe(0);
  exporter.labelled.put(SERVICES.parse(serviceObject('web', {}, { ports: all })));
  expect(records.get('web:p')?.fields.port).toBe(80);
});

test.for([
  [{}, 'label its Endpoints'],
  [{ type: 'ExternalName' }, 'ExternalName'],
] as const)('the Service %j without slices is reported', ([spec, problem]) => {
  const { exporter, skipped } = start();
  const service = SERVICES.parse(serviceObject('web', {}, spec));
  exporter.labelled.replace([service]);
  expect([...skipped.problems.values()].join()).toContain(problem);
  exporter.labelled.remove(service);
  expect(skipped.problems.size).toBe(0);
});

test('labels beyond the limits of metadata are omitted and reported', () => {
  const { exporter, records, skipped } = start();
  const keys = ['x'.repeat(134), ...Array.from({ length: 64 }, (_, n) => `k${n}`)];
  exporter.put(
    slice('web', 'a', [pod], { labels: Object.fromEntries(keys.map((key) => [key, ''])) }),
  );
  expect(Object.keys(records.get('web:p')?.fields.metadata ?? {})).toEqual(keys.slice(1, -1));
  expect([...skipped.problems.values()].join()).toContain('k63, xxx');
});

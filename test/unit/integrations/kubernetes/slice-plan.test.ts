// The mapping from instances to EndpointSlices.
import { expect, test } from 'vitest';
import { backendOf } from '../../../../src/integrations/kubernetes/backend.ts';
import { SERVICES, type Slice, SLICES } from '../../../../src/integrations/kubernetes/objects.ts';
import { planSlices, sliceManifest } from '../../../../src/integrations/kubernetes/slice-plan.ts';
import type { Instance__Output } from '../../../../src/shared/schema/gen/rollcall/v1/Instance.ts';
import {
  endpointsText,
  numberedAddress,
  serviceObject,
  type SliceJson,
} from '../../../support/kubernetes-objects.ts';

type Fields = Partial<Instance__Output>;

/** Returns a function that plans for these instances, and applies the plan. */
function importing(spec: object = {}, labels = {}) {
  const service = SERVICES.parse(serviceObject('web', labels, spec));
  const stored = new Map<string, object>();
  return (...instances: readonly Fields[]) => {
    const backends = instances.flatMap((fields, n) => {
      const defaults = {
        host: '192.0.2.1',
        port: 1,
        ports: {},
        metadata: {},
        zone: '',
        status: 'HEALTHY',
      };
      const backend = backendOf({ ...defaults, ...fields } as Instance__Output, 'k8s');
      return backend ? [[`i${n}`, backend] as const] : [];
    });
    const actual = new Map<string, Slice>(
      [...stored].map(([name, json]) => [name, SLICES.parse(json)]),
    );
    const { writes, problems } = planSlices('k8s', service, new Map(backends), actual);
    for (const write of writes) {
      if (write.action === 'remove') stored.delete(write.name);
      else stored.set(write.name, sliceManifest('k8s', service, write));
    }
    const summary = writes.map(({ action, content }) => `${action} ${content.endpoints.length}`);
    return {
      writes: summary,
      problems,
      endpoints: endpointsText([...stored.values()] as SliceJson[]),
    };
  };
}

test('slices have 100 endpoints, which never move, and an unchanged slice is not written', () => {
  const sync = importing();
  const all = Array.from({ length: 252 }, (_, n) => ({ host: numberedAddress(n) }));
  expect(sync(...all.slice(0, 250)).writes).toEqual(['add 100', 'add 100', 'add 50']);
  expect(sync(...all.slice(0, 250).toReversed()).writes).toEqual([]);
  expect(sync(...all.slice(1, 250)).writes).toEqual(['update 99']);
  expect(sync(...all.slice(1)).writes).toEqual(['update 100', 'update 51']);
  expect(sync(...all.slice(200, 250)).writes).toEqual(['update 50', 'remove 0', 'remove 0']);
});

test('a replacement is added before its predecessor leaves rotation', () => {
  const sync = importing();
  sync({}, { host: '192.0.2.2', status: 'UNHEALTHY' });
  expect(
    sync({ status: 'DRAINING' }, { host: '192.0.2.2', status: 'UNHEALTHY' }, { port: 2 }),
  ).toMatchObject({
    writes: ['add 1', 'update 2'],
    endpoints: '192.0.2.1:1 terminating, 192.0.2.1:2 ready, 192.0.2.2:1 unready',
  });
});

test('addresses are canonical and listed once, and those that Kubernetes rejects are skipped', () => {
  const hosts = ['127.0.0.2', '::1', '169.254.0.1', 'fe80::1', '224.0.0.1', 'db.example.test'];
  const { writes, endpoints, problems } = importing()(
    ...hosts.map((host) => ({ host })),
    { status: 'STARTING' },
    { host: '::ffff:192.0.2.1' },
    { host: '2001:DB8:0:0::1' },
    { host: '192.0.2.8', metadata: { 'rollcall.mirror': 'k8s' } },
    { host: '192.0.2.9', metadata: { 'rollcall.mirror': 'other' } },
  );
  expect(writes).toEqual(['add 2', 'add 1']);
  expect(endpoints).toBe('192.0.2.1:1 ready, 192.0.2.9:1 ready, 2001:db8::1:1 ready');
  expect(problems).toEqual(hosts.map((host) => expect.stringContaining(host)));
});

const HTTP = { name: 'http', port: 80 };
const DNS = {
  ports: [
    { name: 'udp', port: 53, protocol: 'UDP' },
    { name: 'tcp', port: 53 },
  ],
};
const BOTH = { ports: [HTTP, { name: 'admin', port: 81 }] };

test.for([
  [{ ports: [HTTP] }, {}, {}, '192.0.2.1:1 ready'],
  [{ ports: [HTTP] }, {}, { http: 2 }, '192.0.2.1:2 ready'],
  [{ ports: [{ ...HTTP, targetPort: 1 }, BOTH.ports[1]] }, {}, { admin: 3 }, '192.0.2.1:1+3 ready'],
  [
    { ports: [{ ...HTTP, targetPort: 'web' }, BOTH.ports[1]] },
    {},
    { web: 2, other: 81 },
    '192.0.2.1:2+81 ready',
  ],
  [DNS, { 'rollcall/port': 'udp' }, {}, '192.0.2.1:1+1 ready'],
  [DNS, {}, {}, '192.0.2.1:1+1 ready'],
  [{ ipFamilies: ['IPv6'] }, {}, {}, ''],
  [BOTH, { 'rollcall/port': 'http' }, { admin: 3 }, '192.0.2.1:1+3 ready'],
  [{ ports: null }, {}, {}, '192.0.2.1: ready'],
  [BOTH, {}, {}, ''],
  [{ type: 'ExternalName' }, {}, {}, ''],
] as const)(
  'the Service %j with labels %j maps the ports %j to "%s"',
  ([spec, labels, ports, expected]) => {
    const { endpoints, problems } = importing(spec, labels)({ ports });
    expect([endpoints, problems.length]).toEqual([expected, expected === '' ? 1 : 0]);
  },
);

test('a port that no instance serves is reported', () => {
  expect(importing(BOTH)({ ports: { admin: 3 } })).toMatchObject({
    endpoints: '192.0.2.1:3 ready',
    problems: [expect.stringContaining('no instance has the port http')],
  });
});

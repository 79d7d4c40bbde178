// Timing side channels: a request costs the same work whether data is hidden or absent, however
// much is hidden. Work is measured by V8's function call counts.
import { existsSync } from 'node:fs';
import { Session } from 'node:inspector/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { healthEntries } from '../../../src/integrations/consul/api/catalog-lists.ts';
import {
  CatalogReader,
  type CatalogSource,
} from '../../../src/integrations/consul/api/catalog-reader.ts';
import { accessOf } from '../../../src/integrations/consul/api/read-barrier.ts';
import type { CallContext, Caller } from '../../../src/api/auth/caller.ts';
import { explain } from '../../../src/api/handlers/explain.ts';
import { bootstrap, createGrant } from '../../../src/api/handlers/grants.ts';
import { history } from '../../../src/api/handlers/history.ts';
import { getInstance } from '../../../src/api/handlers/instance.ts';
import { runSteps, singleStep } from '../../../src/shared/scheduling/time-slicing.ts';
import { openInstanceList, openServiceList } from '../../../src/api/handlers/lists.ts';
import { deregister } from '../../../src/api/handlers/registrations.ts';
import { defaultRead, defaultSelector } from '../../../src/api/validation/request-types.ts';
import { Resolver } from '../../../src/integrations/dns/resolver.ts';
import { ServiceCache } from '../../../src/integrations/dns/service-cache.ts';
import { RCODE, labelBytes, RR_TYPE } from '../../../src/integrations/dns/wire.ts';
import { Zone } from '../../../src/integrations/dns/zone.ts';
import { revision } from '../../../src/shared/lib/ids.ts';
import type { View } from '../../../src/core/registry/index.ts';
import { itemOf } from '../core/registry/fixtures.ts';
import { callerWith } from '../../support/caller-with.ts';
import { MemoryCluster } from '../../support/memory-cluster.ts';
import { repositoryRoot } from '../../support/repository-root.ts';
import { consulSettings } from '../integrations/consul/api/consul-fixture.ts';
import { adminContext, listenerContext } from './contexts.ts';

let cluster: MemoryCluster;
let context: CallContext;
let caller: Caller;
/** Creates a client whose token has these permissions. */
let makeCaller: (allow: string) => Promise<Caller>;
const session = new Session();

const MANY = 300;

/** The client sees only `shop/web`. Other services exist in that namespace and in others. */
beforeAll(async () => {
  session.connect();
  cluster = await MemoryCluster.elected({ ids: ['n1'], limits: { ringChanges: 10 } });
  const { node, clock } = cluster.running('n1');
  await cluster.clock.until(() => node.status().commandLevel >= 6, 'command level 6');
  context = adminContext({ node, clock });
  for (const [namespace, serviceName, count] of [
    ['shop', 'web', 1],
    ['shop', 'hidden', MANY],
    ['hidden', 'web', MANY],
  ] as const) {
    // Twice, so that the journal holds a previous version.
    for (const port of [1, 2]) {
      const items = Array.from({ length: count }, (_, at) =>
        itemOf({ namespace, serviceName, instanceId: `${serviceName}-${at}`, port }),
      );
      await cluster.finish(cluster.write('n1', { kind: 'registerBatch', items }));
    }
  }
  await moveOne();
  const once = { requestId: '', secret: '' };
  const first = bootstrap(context, { proof: '', ...once }, callerWith(''));
  const { token: admin } = await cluster.finish(first);
  let created = 0;
  makeCaller = async (allow) => {
    const fields = { name: `x${created++}`, allow: [allow], ...once };
    const grant = { ...fields, proof: 0, networks: [], expiresInMs: 0 };
    const { token } = await cluster.finish(createGrant(context, grant, callerWith(admin)));
    return callerWith(token);
  };
  caller = await makeCaller('register,deregister:shop/web');
  // Started once, because starting the profiler takes longer than the requests.
  await session.post('Profiler.enable');
  await session.post('Profiler.startPreciseCoverage', { callCount: true, detailed: false });
});
afterAll(async () => {
  await session.post('Profiler.disable');
  session.disconnect();
  await cluster.stop();
});

/** Moves an instance from one hidden service to another. */
async function moveOne(): Promise<void> {
  const moved = { namespace: 'shop', instanceId: 'moved-7' };
  for (const serviceName of ['hidden', 'dark', 'hidden']) {
    const items = [itemOf({ ...moved, serviceName })];
    await cluster.finish(cluster.write('n1', { kind: 'registerBatch', items }));
  }
}

/** The folders whose modules access registry data. */
const COUNTED = [
  'src/api',
  'src/integrations',
  'src/core/registry',
  'src/core/node/history',
  'src/core/node/drains',
  'src/shared/input',
];

test.for(COUNTED)('the folder %s exists, so that its calls are counted', (folder) => {
  expect(existsSync(join(repositoryRoot(), folder))).toBe(true);
});

/** Counts the function calls for one request. */
async function workOf(request: () => Promise<unknown>): Promise<number> {
  // Warms up to exclude one-time work.
  await request();
  await session.post('Profiler.takePreciseCoverage');
  await request();
  const { result } = await session.post('Profiler.takePreciseCoverage');
  return result
    .filter(({ url }) => COUNTED.some((folder) => url.includes(`/${folder}/`)))
    .flatMap(({ functions }) => functions)
    .reduce((sum, { ranges }) => sum + (ranges[0]?.count ?? 0), 0);
}

/**
 * Finding an instance and then seeing that its service is hidden takes a few extra calls, far less
 * than a microsecond.
 */
const TOLERANCE = 50;

async function expectAlike(
  hidden: () => Promise<unknown>,
  absent: () => Promise<unknown>,
): Promise<void> {
  const [ifHidden, ifAbsent] = [await workOf(hidden), await workOf(absent)];
  expect(ifAbsent).toBeGreaterThan(0);
  expect(Math.abs(ifHidden - ifAbsent), `${ifHidden} calls, and ${ifAbsent}`).toBeLessThanOrEqual(
    TOLERANCE,
  );
}

interface Name {
  readonly namespace: string;
  readonly serviceName: string;
  readonly instanceId: string;
}

const requests: Readonly<Record<string, (name: Name) => Promise<unknown>>> = {
  'an instance': (name) => getInstance(context, { ...name, read: defaultRead }, caller),
  'a list of its instances': async ({ namespace, serviceName }) => {
    const selector = { ...defaultSelector, namespace, services: [serviceName] };
    const input = { selector, read: defaultRead, pageSize: 0, pageToken: '' };
    const list = await openInstanceList(context, input, caller);
    return runSteps(list.read());
  },
  'a list at a past revision': async ({ namespace, serviceName }) => {
    const selector = { ...defaultSelector, namespace, services: [serviceName] };
    const read = { ...defaultRead, atRevision: revision(2) };
    const list = await openInstanceList(
      context,
      { selector, read, pageSize: 0, pageToken: '' },
      caller,
    );
    return runSteps(list.read());
  },
  'the services of its namespace': async ({ namespace }) => {
    const input = { namespace, read: defaultRead, pageSize: 0, pageToken: '' };
    const list = await openServiceList(context, input, caller, () => 1);
    return runSteps(list.read());
  },
  'its Consul health entries': async ({ namespace, serviceName: service }) => {
    const reader = new CatalogReader({
      ...listenerContext(context.node, () => undefined),
      limits: { ...context.limits, listCacheBytes: 0 },
      settings: consulSettings,
    });
    const criteria = {
      accepts: () => true,
      acceptsTags: () => true,
      onlyPassing: false,
      isNarrowed: false,
      test: () => singleStep(() => true),
    };
    const build = (source: CatalogSource) => healthEntries(source, criteria);
    return reader.read(
      { key: '', namespace, service, build },
      accessOf(context, caller).view,
      caller,
    );
  },
  'Explain for an instance': ({ namespace, instanceId }) =>
    explain(context, { namespace, instanceId, serviceName: '', read: defaultRead }, caller),
  'Explain for a service': ({ namespace, serviceName }) =>
    explain(context, { namespace, instanceId: '', serviceName, read: defaultRead }, caller),
  'the history of an instance': ({ namespace, instanceId }) =>
    history(context, { ...unfiltered, namespace, instanceId }, caller),
  'the history of a service': ({ namespace, serviceName }) =>
    history(context, { ...unfiltered, namespace, serviceName }, caller),
  'a deregistration': ({ namespace, instanceId }) => {
    const drain = undefined;
    const fields = { namespace, instanceId, generation: revision(0), requestId: '', reason: '' };
    return deregister(context, { ...fields, drain }, caller);
  },
};
const unfiltered = {
  read: defaultRead,
  serviceName: '',
  instanceId: '',
  sinceMs: 0,
  maintenanceHosts: [],
  pageSize: 0,
  pageToken: '',
};

const hidden: Readonly<Record<string, readonly [Name, Name]>> = {
  'in a partly visible namespace': [
    { namespace: 'shop', serviceName: 'hidden', instanceId: 'hidden-7' },
    { namespace: 'shop', serviceName: 'absent', instanceId: 'absent-7' },
  ],
  'that has moved between services': [
    { namespace: 'shop', serviceName: 'dark', instanceId: 'moved-7' },
    { namespace: 'shop', serviceName: 'absent', instanceId: 'absent-7' },
  ],
  'in a hidden namespace': [
    { namespace: 'hidden', serviceName: 'web', instanceId: 'web-7' },
    { namespace: 'absent', serviceName: 'web', instanceId: 'web-7' },
  ],
};

const settle = (request: Promise<unknown>): Promise<unknown> =>
  cluster.finish(request.catch(() => undefined));

for (const [where, [one, other]] of Object.entries(hidden)) {
  test.for(Object.entries(requests))(`%s, ${where}`, ([, send]) =>
    expectAlike(
      () => settle(send(one)),
      () => settle(send(other)),
    ),
  );
}

describe('with a name prefix rule', () => {
  let before: Caller;
  beforeAll(async () => {
    before = caller;
    caller = await makeCaller('register,deregister:shop/w*');
  });
  afterAll(() => {
    caller = before;
  });

  const [[one, other]] = Object.values(hidden) as [readonly [Name, Name]];
  test.for(Object.entries(requests))('%s', ([, send]) =>
    expectAlike(
      () => settle(send(one)),
      () => settle(send(other)),
    ),
  );
});

test('history with a name prefix rule, which the journal index cannot filter', async () => {
  const seesSome = await makeCaller('read:shop/w*');
  const { entries } = await cluster.finish(
    history(context, { ...unfiltered, namespace: 'shop' }, seesSome),
  );
  expect(entries).toHaveLength(2);
});

test('a DNS name that other clients query', async () => {
  const zone = new Zone('cluster.local');
  const services = new ServiceCache({ clock: cluster.clock, zone, send: () => undefined });
  const key = 'service shop hidden';
  services.update([{ kind: 'result', key, exists: true }]);
  await cluster.clock.until(() => services.find(key, 0) !== undefined, 'the update');
  const names = new Resolver(zone, services);
  const send = async (service: string, scope: View | undefined): Promise<unknown> => {
    const name = labelBytes([service, 'shop', 'svc', 'cluster', 'local']).toString('latin1');
    return names.find({ name: `${name}\0`, type: RR_TYPE.a, localAddress: '' }, 0, scope);
  };
  expect(await send('hidden', undefined)).toHaveProperty('code', RCODE.noError);
  const view = { scopes: [{ namespace: 'shop', service: 'web' }], key: 'shop/web' };
  expect(await send('hidden', view)).toBe(await send('absent', view));
  await expectAlike(
    () => send('hidden', view),
    () => send('absent', view),
  );
});

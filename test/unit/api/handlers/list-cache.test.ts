// The list cache: pages are invalidated exactly when their scope changes, and the size limit holds.
import { describe, expect, test } from 'vitest';
import { ListCache } from '../../../../src/api/handlers/list-cache.ts';
import { type Revision, revision } from '../../../../src/shared/lib/ids.ts';
import { Subscriptions } from '../../../../src/core/node/watches/subscriptions.ts';
import type { ServiceScope } from '../../../../src/core/ports/watch-hub.ts';
import type { InstanceRecord } from '../../../../src/core/registry/index.ts';
import { WatchFixture } from '../../core/node/watches/watch-fixture.ts';

const record = (namespace: string, serviceName: string): InstanceRecord => ({
  namespace,
  serviceName,
  instanceId: 'i',
  lifecycle: 'serving',
  maintenance: false,
  health: undefined,
  status: 'healthy',
  ttlMs: 30_000,
  generation: revision(1),
  revision: revision(1),
  registeredAtMs: 0,
  lastHeartbeatMs: 0,
  encoded: new Uint8Array(),
  encodedFrom: 0,
  bodyLength: 0,
});

function cacheOver(maxBytes = 1_000_000) {
  const subscriptions = new Subscriptions(new WatchFixture().holders);
  let last = 0;
  return {
    cache: new ListCache(subscriptions, maxBytes),
    now: () => revision(last),
    change(before: InstanceRecord | undefined, after: InstanceRecord | undefined) {
      const changes = [{ before, after, reason: '', actor: '' }];
      subscriptions.publish({ revision: revision(++last), changes });
    },
  };
}

const page = (bytes = 10) => ({ items: Buffer.alloc(bytes), allUnhealthy: false });
const scopes: Readonly<Record<string, ServiceScope>> = {
  web: { namespace: 'a', services: ['web'] },
  webAndApi: { namespace: 'a', services: ['api', 'web'] },
  namespace: { namespace: 'a', services: [] },
  webAnywhere: { namespace: '*', services: ['web'] },
  everything: { namespace: '*', services: [] },
  otherNamespace: { namespace: 'b', services: [] },
  otherService: { namespace: 'a', services: ['db'] },
};

function fill(env: ReturnType<typeof cacheOver>): void {
  for (const [key, scope] of Object.entries(scopes)) {
    env.cache.beginBuild(key, env.now(), scope)(page());
  }
}
const cached = (env: ReturnType<typeof cacheOver>) =>
  Object.keys(scopes).filter((key) => env.cache.get(key, env.now()) !== undefined);

describe('a cached page', () => {
  test('survives changes hidden from its client, so that timing reveals nothing', () => {
    const env = cacheOver();
    const view = { scopes: [{ namespace: 'a', service: 'web' }], key: 'a/web' };
    const everything = { namespace: '*', services: [] };
    const populate = (): void => {
      env.cache.beginBuild('his', env.now(), { ...everything, view })(page());
      env.cache.beginBuild('hidden', env.now(), { namespace: 'a', services: ['db'], view })(page());
      env.cache.beginBuild('whole', env.now(), everything)(page());
    };
    const remaining = (): readonly string[] =>
      ['his', 'hidden', 'whole'].filter((key) => env.cache.get(key, env.now()) !== undefined);
    populate();
    env.change(undefined, record('a', 'db'));
    expect(remaining()).toEqual(['his', 'hidden']);
    populate();
    env.change(undefined, record('a', 'web'));
    expect(remaining()).toEqual(['hidden']);
  });

  test.for([
    ['a registration', undefined, record('a', 'web'), ['otherNamespace', 'otherService']],
    ['a removal', record('a', 'web'), undefined, ['otherNamespace', 'otherService']],
    ['a change', record('a', 'web'), record('a', 'web'), ['otherNamespace', 'otherService']],
    ['a move', record('a', 'db'), record('a', 'web'), ['otherNamespace']],
    [
      'a change elsewhere',
      undefined,
      record('c', 'cron'),
      ['web', 'webAndApi', 'namespace', 'webAnywhere', 'otherNamespace', 'otherService'],
    ],
  ] as const)(
    "survives %s only if it is outside the page's scope",
    ([, before, after, expected]) => {
      const env = cacheOver();
      fill(env);
      expect(cached(env)).toEqual(Object.keys(scopes));
      env.change(before, after);
      expect(cached(env)).toEqual(expected);
    },
  );

  test('is not stored if its scope changes while it is built', () => {
    const env = cacheOver();
    const builds = Object.entries(scopes).map(([key, scope]) =>
      env.cache.beginBuild(key, env.now(), scope),
    );
    env.change(undefined, record('a', 'web'));
    for (const finish of builds) finish(page());
    expect(cached(env)).toEqual(['otherNamespace', 'otherService']);
  });

  test('built before a change is not served after it', () => {
    const env = cacheOver();
    fill(env);
    env.change(undefined, record('a', 'web'));
    env.cache.beginBuild('web', env.now(), { namespace: 'a', services: ['web'] })(page());
    expect(cached(env)).toEqual(['web', 'otherNamespace', 'otherService']);
  });
});

describe('the cache', () => {
  const scope = { namespace: 'a', services: ['web'] };
  const at: Revision = revision(0);

  test('evicts the least recently used page when full (G17)', () => {
    const { cache } = cacheOver(100_000);
    for (let count = 0; count < 20; count += 1) {
      cache.beginBuild(`k${count}`, at, scope)(page(4000));
      cache.get('k0', at);
    }
    expect(cache.size).toBeLessThan(13);
    expect(cache.get('k0', at)).toBeDefined();
    expect(cache.get('k1', at)).toBeUndefined();
    expect(cache.get('k19', at)).toBeDefined();
  });

  test('skips pages larger than their share, and stores nothing at a capacity of 0', () => {
    const { cache } = cacheOver(100_000);
    cache.beginBuild('big', at, scope)(page(10_000));
    expect(cache.get('big', at)).toBeUndefined();
    const none = cacheOver(0).cache;
    none.beginBuild('small', at, scope)(page(1));
    expect(none.size).toBe(0);
  });
});

// G27: a restore trusts running instances more than the backup.
import { expect, test } from 'vitest';
import { logIndex } from '../../../../src/shared/lib/ids.ts';
import { LIVENESS_CHECK } from '../../../../src/shared/model/health/condition.ts';
import type { StoredRecord } from '../../../../src/core/registry/index.ts';
import { prepareRestore } from '../../../../src/core/storage/offline/restored-state.ts';
import { subset } from '../registry/definitions/definition-fixture.ts';
import { deregister, report, reportedCheck, sessionOf } from '../registry/fixtures.ts';
import { Protected } from '../registry/protection/protection-fixture.ts';

async function restored(original: Protected): Promise<Protected> {
  const { meta, records: saved } = original.session.contents();
  async function* backup(): AsyncIterable<readonly StoredRecord[]> {
    yield [...saved];
  }
  const state = await prepareRestore({ meta, records: backup }, 1_800_000_000_000);
  const records: StoredRecord[] = [];
  for await (const batch of state.records()) records.push(...batch);
  records.sort((one, other) => (one.key < other.key ? -1 : 1));
  return new Protected(sessionOf({}, { appliedIndex: logIndex(0), meta: state.meta, records }));
}

const isUnknown = ({ registry }: Protected, name: string): boolean =>
  registry.protection.isUnknown('default', name);

test('restored instances are a last resort, and live ones replace them at once', async () => {
  const original = new Protected();
  original.add('a b');
  original.add('checked', {
    ttlMs: 0,
    checks: [reportedCheck('up', 5000, { initialStatus: 'healthy' })],
  });
  const web = await restored(original);
  expect(web.serving()).toBe('a* b* checked*');
  web.beat('b');
  expect(web.serving()).toBe('b');
  web.apply(report('checked', 'up', 'healthy'));
  expect(web.serving()).toBe('b checked');
});

test('a lone restored instance whose agent finds it failing is no last resort', async () => {
  const original = new Protected();
  const healthy = { initialStatus: 'healthy' } as const;
  const checks = [reportedCheck(LIVENESS_CHECK, 5000, healthy), reportedCheck('up', 0, healthy)];
  original.add('a', { ttlMs: 0, checks });
  const web = await restored(original);
  web.apply(report('a', 'up', 'unhealthy'));
  expect(web.serving()).toBe('a*');
  web.apply(report('a', LIVENESS_CHECK, 'healthy'));
  expect(web.serving()).toBe('');
});

test('without protection, the state is that of the backup', async () => {
  const original = new Protected();
  original.add('a');
  original.apply({ kind: 'setProtection', isOn: false, lastResortMs: 0 });
  const web = await restored(original);
  expect(web.registry.meta()).toEqual(original.registry.meta());
  expect(isUnknown(web, 'absent')).toBe(false);
});

test('a service is unknown until it is confirmed, or for a bounded time', async () => {
  const original = new Protected();
  original.add('a');
  original.add('o', { serviceName: 'other' });
  original.apply({ kind: 'allocateVirtualAddresses', range: { first: 256, bits: 24 } });
  const web = await restored(original);
  const unknown = (): string[] =>
    ['web', 'other', 'new', 'absent'].filter((one) => isUnknown(web, one));
  expect(unknown()).toEqual(['web', 'other', 'new', 'absent']);
  web.advance(1);
  web.beat('o');
  web.add('n', { serviceName: 'new' });
  expect(unknown()).toEqual(['web', 'absent']);
  web.advance(9999);
  web.apply(deregister('n'));
  expect(unknown()).toEqual(['absent']);
  web.advance(110_000);
  expect(unknown()).toEqual([]);
});

/** The backup was saved while v2 had 0%. */
function darkLaunch(): Promise<Protected> {
  const original = new Protected();
  original.add('old', { version: 'v1' });
  original.add('new', { version: 'v2' });
  original.define({ split: [subset('v2', 0)] });
  return restored(original);
}

test('a split that excludes every healthy instance is suspended until it is confirmed', async () => {
  const web = await darkLaunch();
  web.beat('new');
  web.advance(3_600_000);
  expect(web.serving()).toBe('new');
  expect(web.registry.protection.suspended()).toEqual([{ namespace: 'default', name: 'web' }]);
  expect(web.define({ split: [subset('v2', 0)] }).kind).toBe('wouldEmpty');
  web.define({ split: [subset('v2', 0)] }, true);
  expect([web.serving(), web.registry.protection.suspended()]).toEqual(['', []]);
});

test('a change of another rule leaves the split suspended, even if it is forced', async () => {
  const web = await darkLaunch();
  web.beat('new');
  web.advance(3_600_000);
  const split = [subset('v2', 0)];
  expect(web.define({ split, failover: ['west'] }).kind).toBe('definitionWritten');
  web.define({ split, failover: ['east'] }, true);
  expect([web.serving(), web.registry.protection.suspended().length]).toEqual(['new', 1]);
});

test('a split that works stays in force, also when its instances fail later', async () => {
  const web = await darkLaunch();
  web.beat('new');
  web.beat('old');
  expect(web.serving()).toBe('old');
  web.advance(120_000);
  web.miss('old');
  expect(web.serving()).toBe('old*');
});

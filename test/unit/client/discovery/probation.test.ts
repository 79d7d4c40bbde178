// Instances that the registry has lost stay in use for a while.
import { expect, test } from 'vitest';
import { WatchedService } from '../../../../src/client/discovery/watched-service.ts';
import { ManualClock } from '../../../../src/client/testing/manual-clock.ts';
import { instanceMessage } from '../../../support/instance-message.ts';

const PUT = { kind: 'PUT', instance: instanceMessage(), reason: '', actor: '' } as const;

function afterLoss() {
  const runtime = new ManualClock();
  const parts = {
    runtime,
    closed: new AbortController().signal,
    fetchChecks: () => Promise.resolve([]),
  };
  const service = new WatchedService({ namespace: 'default', name: 'payment', ...parts });
  service.applySnapshot(9, [PUT]);
  service.applySnapshot(1, []);
  return { runtime, service };
}

test('probation lasts for 30 s of connected time', async () => {
  const { runtime, service } = afterLoss();
  service.markOffline();
  await runtime.advance(3_600_000);
  service.markOnline();
  await runtime.advance(29_999);
  expect(service.onProbation).toMatchObject([{ id: 'p1', probation: true }]);
  await runtime.advance(1);
  expect(service.onProbation).toEqual([]);
});

test('a change that names the instance ends it, even if the instance is unhealthy', () => {
  const { service } = afterLoss();
  service.apply(2, [{ ...PUT, instance: instanceMessage({ status: 'UNHEALTHY' }) }]);
  expect(service.onProbation).toEqual([]);
});

test('a failed request ends it', () => {
  const { service } = afterLoss();
  for (const instance of service.onProbation) service.reportFailure(instance);
  expect(service.onProbation).toEqual([]);
});

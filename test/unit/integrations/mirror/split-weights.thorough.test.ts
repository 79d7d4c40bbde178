// The local weights of a service that has a split in the source.
import { expect, test } from 'vitest';
import { SplitWeights } from '../../../../src/integrations/mirror/split-weights.ts';
import { instanceMessage } from '../../../support/instance-message.ts';

function start(registeredWeight: number) {
  const weights = new SplitWeights();
  const local = new Map<string, number>();
  const total = (subset = '') =>
    [...local].reduce((sum, [id, weight]) => sum + (id.startsWith(subset) ? weight : 0), 0);
  const members = new Map<string, readonly string[]>();
  return {
    total,
    /** Gives the subset the instances `from` to `to`, and an exact share. */
    set(subset: string, percent: number, from: number, to: number): void {
      const ids = Array.from({ length: to - from }, (_, n) => `${subset}-${from + n}`);
      for (const id of members.get(subset)?.filter((one) => !ids.includes(one)) ?? []) {
        weights.remove('default', id);
        local.delete(id);
      }
      members.set(subset, ids);
      const fields = instanceMessage({ weight: (percent * 600) / ids.length });
      for (const id of ids) {
        const record = { namespace: 'default', id, lifecycle: 'SERVING', fields } as const;
        weights.put({ record, registeredWeight, subset, isAvailable: true });
      }
    },
    /** Returns the number of weights that changed. */
    flush(): number {
      let writes = 0;
      weights.flush(({ id, fields }) => {
        writes += Number(local.get(id) !== fields.weight);
        local.set(id, fields.weight);
      });
      return writes;
    },
  };
}

test.for([20, 100, 500])('a rollout of %i instances keeps the shares with few writes', (size) => {
  const service = start(100);
  service.set('v1', 99, 0, size);
  service.set('v2', 1, 0, size);
  service.flush();
  let writes = 0;
  for (let step = 1; step <= 40; step++) {
    service.set('v1', 99, Math.floor(step / 2), size + Math.ceil(step / 2));
    writes += service.flush();
    expect(service.total() / (200 * size)).toBeCloseTo(1, 1);
    expect(service.total('v2') / service.total()).toBeCloseTo(0.01, 3);
  }
  expect(writes / 40).toBeLessThan(10);
});

test.for([1, 65_535])('the canary keeps its share with registered weights of %i', (weight) => {
  const service = start(weight);
  service.set('v1', 99, 0, 2);
  service.set('v2', 1, 0, 2);
  service.flush();
  expect(Math.abs(service.total('v2') / service.total() - 0.01)).toBeLessThan(0.0011);
});

// The response to a write and the events of the watch can arrive in any order.
import { expect, test } from 'vitest';
import type { Slice } from '../../../../src/integrations/kubernetes/objects.ts';
import { OwnSlices } from '../../../../src/integrations/kubernetes/own-slices.ts';

const CONTENT = { addressType: 'IPv4', ports: [], endpoints: [], labels: {} };
const at = (version: string): Slice => ({
  ...CONTENT,
  namespace: 'shop',
  name: 'web-0',
  service: 'web',
  version,
});

test.for<[string, string | undefined, (slices: OwnSlices) => void]>([
  ['no event', '5', () => undefined],
  ['an earlier deletion', '5', (slices) => slices.remove(at('4'))],
  ['a later change', '6', (slices) => slices.put(at('6'))],
  ['a later deletion', undefined, (slices) => slices.remove(at('6'))],
  ['a new list without the slice', undefined, (slices) => slices.replace([])],
])('after %s, a response with version 5 leaves version %s', async ([, version, meanwhile]) => {
  const changed: string[] = [];
  const slices = new OwnSlices((service) => void changed.push(service));
  const written = slices.putResponse('shop/web-0', Promise.resolve(at('5')));
  meanwhile(slices);
  await written;
  expect(slices.of('shop/web').get('web-0')?.version).toBe(version);
  expect(changed).toContain('shop/web');
});

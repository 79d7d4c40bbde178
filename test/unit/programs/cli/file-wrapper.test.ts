// `register --file` with extra keys next to `instances`.
import { expect, test } from 'vitest';
import { instancesFromFile } from '../../../../src/programs/cli/options/instance-input.ts';
import { FakeContext } from '../../../support/cli-context.ts';

const INSTANCE = { service_name: 's', instance_id: 'i', host: 'h', port: 1 };

function read(keys: string) {
  const context = new FakeContext();
  context.files.set('f', `${keys}\ninstances: [${JSON.stringify(INSTANCE)}]`);
  return instancesFromFile('f', undefined, context);
}

test.for([
  ['version: 1', 'version: is outside the instances'],
  ['namespace: shop\nttl_ms: 5000', 'namespace: is outside the instances'],
  [`instance: ${JSON.stringify(INSTANCE)}`, 'instance: cannot be combined with instances'],
] as const)('%s is rejected', ([keys, problem]) => {
  expect(() => read(keys)).toThrow(`--file: f: ${problem}`);
});

test.for([
  // These keys resemble a Consul service definition.
  'name: shop\nid: 7',
  'services: [{name: shop}]',
  'instance: null',
  // No field can have this name.
  'x-note: ours',
])('%s is ignored', (keys) => {
  expect(read(keys)).toEqual([INSTANCE]);
});

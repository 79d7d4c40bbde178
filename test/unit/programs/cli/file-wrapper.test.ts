// `register --file` with extra keys next to `instances`, all of which release 0.1.0 ignored.
import { expect, test } from 'vitest';
import { instancesFromFile } from '../../../../src/programs/cli/options/instance-input.ts';
import { FakeContext } from '../../../support/cli-context.ts';

const INSTANCE = { service_name: 's', instance_id: 'i', host: 'h', port: 1 };

test.for([
  ['version: 1', ['version']],
  ['namespace: shop\nttl_ms: 5000', ['namespace', 'ttl_ms']],
  // These keys resemble a Consul service definition.
  ['name: shop\nid: 7', []],
  ['services: [{name: shop}]', []],
  ['instance: null', ['instance']],
  // No field can have this name.
  ['x-note: ours', []],
] as const)('%s is ignored, with a warning if it could be a field', ([keys, warned]) => {
  const context = new FakeContext();
  context.files.set('f', `${keys}\ninstances: [${JSON.stringify(INSTANCE)}]`);
  expect(instancesFromFile('f', undefined, context)).toEqual([INSTANCE]);
  expect(context.err).toEqual(
    warned.map((key) => expect.stringContaining(`warning: f: ${key}: is ignored`)),
  );
});

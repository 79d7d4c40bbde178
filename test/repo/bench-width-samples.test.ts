// The benchmark of width has a sample for every command and route of the product's own tables.
import { Command } from 'commander';
import { afterAll, expect, test } from 'vitest';
import { samples } from '../bench/width/samples/all.ts';
import { OpenStreams } from '../../src/api/handlers/open-streams.ts';
import { httpRoutes } from '../../src/api/http/server.ts';
import { BlockingQueries } from '../../src/integrations/consul/api/blocking-queries.ts';
import { consulRoutes } from '../../src/integrations/consul/api/server.ts';
import { loadCommands } from '../../src/programs/cli/commands/all.ts';
import { FakeContext } from '../support/cli-context.ts';
import { electedCluster } from '../support/elected-cluster.ts';
import { listenerContext } from '../unit/api/contexts.ts';
import { consulSettings } from '../unit/integrations/consul/api/consul-fixture.ts';

const { cluster, leader } = await electedCluster();
afterAll(() => cluster.stop());
const context = {
  ...listenerContext(cluster.node(leader), () => undefined),
  settings: consulSettings,
};

/** In a name, `:parameter` and `*` match one segment of a path. */
function withoutSample(names: readonly string[]): readonly string[] {
  expect(names.length).toBeGreaterThan(30);
  return names.filter((name) => {
    const pattern = new RegExp(`^${name.replaceAll(/:\w+|\*/g, '[^/?]+')}(?:$|[ ?])`);
    return !samples.some(({ label }) => pattern.test(label));
  });
}

const leavesOf = (command: Command): readonly string[] =>
  command.commands.length === 0
    ? [command.name()]
    : command.commands.flatMap(leavesOf).map((name) => `${command.name()} ${name}`);

test('every command has a sample', async () => {
  const program = new Command('rollcall');
  (await loadCommands())(program, new FakeContext());
  expect(withoutSample(leavesOf(program))).toEqual([]);
});

test('every HTTP route has a sample', () => {
  const { routes, rootRoutes } = httpRoutes(context, new OpenStreams());
  const names = [
    ...routes.map(({ method, path }) => `${method} /v1${path}`),
    ...rootRoutes.map(({ method, path }) => `${method} ${path}`),
  ];
  expect(withoutSample(names)).toEqual([]);
});

test('every route of the Consul-compatible API has a sample', () => {
  const queries = new BlockingQueries(context);
  const names = consulRoutes(context, queries).map(
    ({ method, path, id }) => `Consul ${method} /v1${path}${id === undefined ? '' : '/:id'}`,
  );
  queries.close();
  expect(withoutSample(names)).toEqual([]);
});

test('no two samples have the same label', () => {
  const labels = samples.map(({ label }) => label);
  expect(labels.filter((label, at) => labels.indexOf(label) !== at)).toEqual([]);
});

// npm run suite -- xds-clients: unmodified gRPC clients and Envoy against a three-node cluster.
import { beforeAll, beforeEach, describe } from 'vitest';
import { defined } from '../../../../src/shared/lib/assert.ts';
import { FULL, scenario } from '../../../support/scenario.ts';
import { isIsolated } from '../tools/namespaces.ts';
import { discovery } from './discovery.ts';
import { runExamples } from './examples.ts';
import { installAll, nodeProgram } from './installation.ts';
import { defineClusterName } from './isolation.ts';
import { behindHaproxy, sdkWithOneName, withoutBalancer } from './node-faults.ts';
import { rolling } from './rolling.ts';
import { mtls, tokens } from './security.ts';
import { callPolicy } from './call-policy.ts';
import { directParity } from './direct-parity.ts';

beforeAll(async () => {
  if (isIsolated) await defineClusterName();
});

scenario('two replacements with the Node client', () => {
  const installation = { node: nodeProgram('node-client') };
  return rolling({ grpcServer: 'builtin', installation, quick: true });
});

describe.for(['builtin', 'grpc-js'] as const)('%s', FULL, (grpcServer) => {
  for (const [name, run] of Object.entries({ discovery, rolling, tokens, mtls })) {
    scenario(name, async () => run({ grpcServer, installation: await installAll(), quick: false }));
  }
});

for (const [name, run] of Object.entries({
  'call policy': callPolicy,
  'direct parity': directParity,
})) {
  scenario(
    name,
    async () => run({ grpcServer: 'builtin', installation: await installAll(), quick: false }),
    FULL,
  );
}

describe('node faults', FULL, () => {
  beforeEach(({ skip }) => skip(!isIsolated, 'node faults need namespaces'));
  scenario('without a load balancer', async () => withoutBalancer(await installAll()));
  scenario('behind HAProxy', async () => behindHaproxy(await installAll()));
  scenario('the SDK with one name for all nodes', sdkWithOneName);
});

scenario(
  'examples',
  async ({ skip }) => {
    skip(!isIsolated, 'the examples need namespaces');
    const { examples, envoy } = await installAll();
    return runExamples(defined(examples, 'they are built'), defined(envoy?.[0], 'it is installed'));
  },
  FULL,
);

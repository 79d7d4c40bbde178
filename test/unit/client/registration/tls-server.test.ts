// A path check of an HTTPS server passes without further options.
import { createServer } from 'node:https';
import { expect, onTestFinished, test } from 'vitest';
import { rollcall } from '../../../../src/client/sdk.ts';
import { defined } from '../../../../src/shared/lib/assert.ts';
import { isActive } from '../../../../src/core/node/checks/check-task.ts';
import { decodeInstance } from '../../../../src/core/registry/index.ts';
import { startFixture } from '../../api/grpc/server-fixture.ts';
import { cert, key } from '../../core/probes/certificate.ts';
import { probe } from '../../core/probes/probe.ts';

test('the check that is registered for an HTTPS server passes', async () => {
  await using env = await startFixture();
  await using client = rollcall({ endpoints: env.address });
  const server = createServer({ key, cert }, (_, response) => response.end());
  onTestFinished(() => void server.close());
  const options = { host: '127.0.0.1', signals: false, check: '/healthz' };
  const { id } = await client.register('shop', server.listen(0, '127.0.0.1'), options);
  const record = defined(env.node.registry.get('default', id), 'it is registered');
  const { port, checks } = decodeInstance(record.encoded);
  const { target } = defined(checks.find(isActive), 'it has a check');
  expect(await probe(port, target)).toMatchObject({ result: 'passed' });
});

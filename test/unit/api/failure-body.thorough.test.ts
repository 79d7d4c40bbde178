// Which principals see the failing response of a check.
import { expect, test } from 'vitest';
import { defined } from '../../../src/shared/lib/assert.ts';
import { runAt } from '../programs/cli/live-cli.ts';
import { newestLevel, startFixture } from './grpc/server-fixture.ts';

test('only a principal that may register or operate the service reads the body', async () => {
  await using env = await startFixture();
  await newestLevel(env.node);
  const cli = async (line: string, token = ''): Promise<string> =>
    (await runAt(env.address, line, { environment: { ROLLCALL_TOKEN: token } })).out;
  // No probe replaces the result of a reported check.
  await cli('register --service db --id db-1 --host 127.0.0.1 --port 1 --check reported');
  const { namespace, instanceId, generation } = defined(
    env.node.registry.get('default', 'db-1'),
    'the instance',
  );
  const result = {
    status: 'unhealthy',
    output: '503',
    body: 'pool exhausted',
    sinceMs: 1,
    checkedAtMs: 1,
    nodeId: 'n1',
  } as const;
  await env.node.writes.execute(
    {
      kind: 'recordChecks',
      items: [{ namespace, instanceId, generation, check: 'reported', ...result }],
    },
    { requestId: '', actor: '', from: '' },
  );
  await cli('define alias --from db');
  const reader = await cli('token create a --allow read:* --allow operate:default/alias');
  const owners = [
    await cli('token create b --allow register:default/db'),
    await cli('token create c --allow operate:default/db'),
  ];
  await cli('token bootstrap');
  for (const token of owners) expect(await cli('get db-1', token)).toContain('503 pool exhausted');
  expect(await cli('get db-1', reader)).toContain('503 [redacted]');
  for (const line of ['explain db', 'explain db-1']) {
    expect(await cli(line, owners[0])).toContain('db-1 responded: pool exhausted');
    expect(await cli(line, reader)).toContain('The response of db-1 is hidden');
  }
  for (const line of ['get db-1@alias', 'instances', 'history', 'explain db-1']) {
    const text = await cli(`${line} --json`, reader);
    expect([line, text.includes('db-1'), text.includes('pool')]).toEqual([line, true, false]);
  }
});

// The addresses whose failing responses a tenant can read, on a real node.
import { createServer } from 'node:http';
import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { pollUntil } from '../../support/poll.ts';
import { ProcessCluster } from '../../support/process-cluster.ts';
import { fetchStatus } from '../../support/grpc-client.ts';
import { NEWEST_LEVEL } from '../../../src/shared/model/levels/command-levels.ts';
import { runAt } from '../programs/cli/live-cli.ts';

test('a tenant reads bodies only from its own and from allowed addresses, up to the limit', async () => {
  const flags = ['--failure-body-targets=127.0.0.3', '--limit-failure-body-bytes=4'];
  const cluster = await ProcessCluster.start({ nodes: 1, flags });
  onTestFinished(() => cluster.stop());
  const address = cluster.endpoints.join();
  await pollUntil(async () => (await fetchStatus(address, 60_000)).command_level === NEWEST_LEVEL, {
    what: 'the newest command level',
  });
  const cli = async (line: string, token = ''): Promise<string> =>
    (await runAt(address, line, { environment: { ROLLCALL_TOKEN: token } })).out;
  const add = async (id: string, host: string, token?: string): Promise<void> => {
    const server = createServer((_, response) => response.writeHead(503).end('pool exhausted'));
    onTestFinished(() => server.close().closeAllConnections());
    await once(server.listen(0, host === 'localhost' ? '127.0.0.1' : host), 'listening');
    const { port } = server.address() as AddressInfo;
    const check = '--check http:/ --check-failures 1 --check-failure-body-bytes 512';
    await cli(`register --service db --id ${id} --host ${host} --port ${port} ${check}`, token);
  };
  await add('open', '127.0.0.2');
  const team = await cli('token create team --allow register:default/db');
  const admin = await cli('token create admin --allow all:*');
  await cli('token bootstrap');
  await add('own', '127.0.0.1', team);
  await add('named', 'localhost', team);
  await add('allowed', '127.0.0.3', team);
  await add('admin', '127.0.0.2', admin);
  await add('foreign', '127.0.0.2', team);
  const shows = (id: string, text: RegExp): Promise<void> =>
    expect.poll(() => cli(`get ${id}`, team), { timeout: 60_000, interval: 200 }).toMatch(text);
  for (const id of ['open', 'own', 'named', 'allowed', 'admin']) await shows(id, /503 pool(?! ex)/);
  await shows('foreign', /503 \[withheld: not registered from 127.0.0.2: .*failure_body_targets/);
});

// A read of Consul's KV store on a server process, as `rollcall status` reports it.
import { expect, onTestFinished, test } from 'vitest';
import { freeAddress } from '../../../../support/free-ports.ts';
import { ProcessCluster } from '../../../../support/process-cluster.ts';
import { runAt } from '../../../programs/cli/live-cli.ts';

test('status names the client, the key and the setting, but only with read:*', async () => {
  const address = await freeAddress();
  const cluster = await ProcessCluster.start({ nodes: 1, flags: [`--listen-consul=${address}`] });
  onTestFinished(() => cluster.stop());
  const run = (command: string) => runAt(cluster.endpoints.join(), command);
  const read = async () => (await fetch(`http://${address}/v1/kv/config/shop/?recurse`)).status;
  await expect.poll(read, { timeout: 30_000 }).toBe(404);
  expect((await run('status --wait 30')).err).toMatch(
    /127\.0\.0\.1 read "config\/shop\/" .*--consul-upstream/,
  );
  const nodes = async () => JSON.parse((await run('status --json')).out).nodes;
  expect(await nodes()).toMatchObject([{ problems: [], warnings: [expect.any(String)] }]);
  await expect
    .poll(() => run('token bootstrap'), { timeout: 30_000 })
    .toMatchObject({ exitCode: 0 });
  expect(await nodes()).toMatchObject([{ warnings: [] }]);
});

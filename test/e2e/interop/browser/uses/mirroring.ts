// Console scenario for a mirror of another cluster.
import { assert } from '../../../../../src/shared/lib/assert.ts';
import { clientFor } from '../../../../support/client-for.ts';
import { cliCommand } from '../../../../support/deployment/deployment.ts';
import { ProcessCluster } from '../../../../support/process-cluster.ts';
import { SpawnedProgram } from '../../../../support/spawned-program.ts';
import type { UseCase } from '../use-case.ts';
import { sees } from '../visibility.ts';

export const mirroring: UseCase = {
  name: 'mirror status',
  async run(env) {
    await using west = await ProcessCluster.start({ nodes: 1 });
    using client = clientFor(west.endpoints);
    // Its name becomes too long, so the mirror adds no service to the other scenarios.
    const instance = { service_name: 'x'.repeat(63), instance_id: 'a', host: '127.0.0.1', port: 9 };
    await client.register({ instance });
    const clusters = `--from ${west.endpoints.join()} --endpoints ${env.cluster.endpoints.join()}`;
    using mirror = new SpawnedProgram(
      cliCommand(`mirror rollcall --name west --stale-after 10s ${clusters}`),
    );
    await using page = await env.open('#/cluster');
    await page.getByRole('row', { name: /^west synced 0 1 \d+ ms rollcall / }).waitFor();
    await sees(page, 'No problems reported by 3 nodes.');
    await sees(page, /^Since .*n\d has been leader/);
    await west.stop('SIGKILL');
    await page.getByRole('row', { name: /^west disconnected 0 1 \d+ s / }).waitFor();
    await sees(page, /^mirror west is stale with a lag of/);
    assert((await page.getByText('No problems').count()) === 0, 'the headline is gone');
    await env.call('PUT', '/definitions/mirrored', { failover: ['mirrored-west'] });
    mirror.kill('SIGKILL');
    await mirror.exited();
    const stopped = /^mirror west is not running: its lease expired .* remove mirrored-west from/;
    await sees(page, stopped);
    // A new page has never seen the lease.
    await page.reload();
    await sees(page, stopped);
    await page.getByRole('row', { name: 'west not running' }).waitFor();
    await env.call('DELETE', '/definitions/mirrored');
    const owned = { instance_id: 'west:a', metadata: { 'rollcall.mirror': 'west' } };
    await env.register([{ ...owned, service_name: 'mirrored-west', host: '127.0.0.1' }]);
    await sees(page, /or remove its records with rollcall mirror purge west$/);
    await env.call('DELETE', '/instances/west:a');
    // A clean stop retires the mirror, so the other scenarios see no problem.
    using next = new SpawnedProgram(cliCommand(`mirror rollcall --name west ${clusters}`));
    await page.getByRole('row', { name: /^west (syncing|disconnected) / }).waitFor();
    next.kill('SIGTERM');
    await next.exited();
    await sees(page, 'not running');
    await sees(page, 'No problems reported by 3 nodes.');
    return 'shown as synced, disconnected, stale and not running';
  },
};

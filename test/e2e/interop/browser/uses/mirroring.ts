// Console scenario for a mirror of another cluster.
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
    using mirror = new SpawnedProgram(cliCommand(`mirror rollcall --name west ${clusters}`));
    await using page = await env.open('#/cluster');
    await page.getByRole('row', { name: /^west synced 0 1 \d+ ms rollcall / }).waitFor();
    await west.stop('SIGKILL');
    await page.getByRole('row', { name: /^west disconnected 0 1 \d+ s / }).waitFor();
    mirror.kill('SIGTERM');
    await mirror.exited();
    await sees(page, 'not running');
    return 'shown as synced, disconnected and not running';
  },
};

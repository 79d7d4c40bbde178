// The outcome of PutDefinition when the leader loses its quorum (guarantee G3).
import { expect, test } from 'vitest';
import { NEWEST_LEVEL } from '../../../../src/shared/model/levels/command-levels.ts';
import { putDefinition } from '../../../../src/api/handlers/definitions.ts';
import { revision } from '../../../../src/shared/lib/ids.ts';
import { callerWith } from '../../../support/caller-with.ts';
import { MemoryCluster } from '../../../support/memory-cluster.ts';
import { adminContext } from '../contexts.ts';

test('a retry of a put that may still commit is not reported as failed', async () => {
  const cluster = await MemoryCluster.elected();
  const leader = cluster.leader() ?? '';
  const node = cluster.node(leader);
  await cluster.clock.until(() => node.registry.level === NEWEST_LEVEL, 'the newest level');
  cluster.network.partition(`${leader} | ${cluster.followers().join(' ')}`);
  const definition = {
    namespace: '',
    name: 'web',
    selector: undefined,
    ports: [],
    split: [],
    failover: ['west'],
    minHealthy: 0,
    version: revision(0),
    status: undefined,
    callPolicy: undefined,
    protect: 0,
    lastResortMs: 0,
  };
  const request = { definition, requestId: 'r', dryRun: false, ifAbsent: false, force: false };
  const context = adminContext({ node, clock: cluster.running(leader).clock });
  const attempt = () =>
    cluster.finish(
      putDefinition(context, request, callerWith('')).catch((error: unknown) => error),
    );
  expect(await attempt()).toMatchObject({ code: 'outcomeUnknown' });
  expect(await attempt()).toMatchObject({ code: 'outcomeUnknown' });
  await cluster.stop();
});

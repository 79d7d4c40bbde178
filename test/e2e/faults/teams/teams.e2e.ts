// One team misbehaves by accident, while another deploys, loses instances and hands over an active
// one. The second team's callers are the judge, against a control without the accident.
import { expect } from 'vitest';
import { createGrant, enableAccessControl } from '../../../bench/targets/grants.ts';
import { defined } from '../../../../src/shared/lib/assert.ts';
import { listenerAddress } from '../../../support/listener-address.ts';
import { ProcessCluster } from '../../../support/process-cluster.ts';
import { compiled } from '../../../support/repository-root.ts';
import { FULL, isQuick, scenario } from '../../../support/scenario.ts';
import { SpawnedProgram } from '../../../support/spawned-program.ts';
import { Bank, type Outcome } from './bank.ts';
import type { Accident } from './programs/shop.ts';

const MAX_SLOWDOWN = 2;

async function outcomeDuring(accident: Accident | undefined): Promise<Outcome> {
  const flags = ['--listen-http', '127.0.0.1:0', '--reserve-shares', 'true'];
  await using cluster = await ProcessCluster.start({ flags, nodeFlags: [] });
  await enableAccessControl(cluster);
  const node = defined(cluster.nodes[0], 'a node runs');
  const tokenOf = (name: string): Promise<string> =>
    createGrant(node.clientAddress, { name, allow: [`all:${name}/*`] });
  await using bank = await Bank.start(cluster.endpoints, await tokenOf('bank'));
  if (accident === undefined) return await bank.work();
  const env = {
    ROLLCALL_ENDPOINTS: cluster.endpoints.join(),
    ROLLCALL_TOKEN: await tokenOf('shop'),
    HTTP_ADDRESS: await listenerAddress(node.logFile, 'http'),
  };
  const program = compiled('test/e2e/faults/teams/programs/shop.ts');
  using shop = new SpawnedProgram([process.execPath, program, accident], { env });
  await shop.until('the accident to begin', () => shop.count('begun') > 0, 120_000);
  const outcome = await bank.work();
  expect(shop.output).toBe('begun\n');
  return outcome;
}

const summaryOf = ({ requests, failures, detectionMs, handoverMs }: Outcome): string =>
  [
    `${failures.length} of ${requests} requests failed`,
    ...Object.entries({ ...detectionMs, handover: handoverMs }).map(
      ([event, ms]) => `${event} ${(ms / 1000).toFixed(1)} s`,
    ),
  ].join(', ');

let control: Promise<Outcome> | undefined;

function describeAccident(accident: Accident): () => Promise<string> {
  return async () => {
    // The gate's host is too busy for a comparison of times.
    const expected = isQuick() ? undefined : await (control ??= outcomeDuring(undefined));
    const outcome = await outcomeDuring(accident);
    expect.soft(outcome.failures.slice(expected?.failures.length)).toEqual([]);
    for (const [event, ms] of Object.entries(expected?.detectionMs ?? {}))
      expect.soft(outcome.detectionMs[event], event).toBeLessThanOrEqual(MAX_SLOWDOWN * ms);
    return summaryOf(outcome);
  };
}

scenario('control', async () => summaryOf(await (control ??= outcomeDuring(undefined))), FULL);
scenario('hung checks', describeAccident('hung checks'));
for (const accident of [
  'refused checks',
  'a mass expiry',
  'a crash loop',
  'a flood of reads',
  'a flood of heartbeats',
  'slow watchers',
  'large records',
] as const)
  scenario(accident, describeAccident(accident), FULL);

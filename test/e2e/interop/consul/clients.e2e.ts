// npm run suite -- consul-clients: unmodified Consul clients against a three-node cluster.
import { afterAll } from 'vitest';
import { FULL, scenario } from '../../../support/scenario.ts';
import { consulCli } from './clients/cli.ts';
import { consulTemplate } from './clients/consul-template.ts';
import { goApi, npmConsul, orbitz, pyConsul } from './clients/libraries.ts';
import { nomad } from './clients/nomad.ts';
import { prometheus } from './clients/prometheus.ts';
import { springScenarios } from './clients/spring.ts';
import { traefikScenarios } from './clients/traefik.ts';
import { vmagent } from './clients/vmagent.ts';
import { Cluster } from './cluster.ts';
import { leaderKill } from './leader-kill.ts';
import type { Scenario } from './scenario.ts';

const QUICK = [npmConsul, pyConsul, consulCli, leaderKill('one leader kill', 1)];
const OTHERS = [
  leaderKill('six leader kills', 6),
  goApi,
  prometheus,
  vmagent,
  orbitz,
  ...traefikScenarios,
  consulTemplate,
  ...springScenarios,
];

let reusable: Cluster | undefined;
afterAll(() => reusable?.stop());

async function run({ prepare, leavesClusterEmpty }: Scenario): Promise<string> {
  const test = await prepare();
  const cluster = reusable ?? (await Cluster.start());
  reusable = undefined;
  try {
    const summary = await test(cluster);
    if (leavesClusterEmpty) reusable = cluster;
    return summary;
  } finally {
    if (reusable === undefined) await cluster.stop();
  }
}

for (const one of QUICK) scenario(one.name, () => run(one));
for (const one of OTHERS) scenario(one.name, () => run(one), FULL);
scenario('nomad', nomad, FULL);

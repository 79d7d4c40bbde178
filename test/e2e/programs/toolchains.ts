// Installs ahead of time what the quick form of each named suite would install on first use, so that
// .ci/run downloads it while other steps run.
import { join } from 'node:path';
import { defined } from '../../../src/shared/lib/assert.ts';
import { installGrpcurl } from '../../support/conda.ts';
import { installConsul } from '../../support/consul-agent.ts';
import { installKubernetes } from '../../support/kubernetes.ts';
import { repositoryRoot } from '../../support/repository-root.ts';
import { installCallers } from '../faults/chaos/traffic/incidents/installation.ts';
import { installClientTools } from '../interop/clients/installation.ts';
import { installProxyTools } from '../interop/proxy-clients/installation.ts';
import { installApplications } from '../interop/spring/application.ts';
import { installOlderNode } from '../operations/upgrade/older-node.ts';

const INSTALLERS: Readonly<Record<string, () => unknown>> = {
  traffic: () => installCallers(join(repositoryRoot(), 'dist/cli/main.js')),
  readme: installGrpcurl,
  upgrade: installOlderNode,
  clients: installClientTools,
  'proxy-clients': installProxyTools,
  spring: installApplications,
  'consul-clients': installConsul,
  'consul-differential': installConsul,
  'consul-migration': installConsul,
  helm: installKubernetes,
  'kubernetes-sync': installKubernetes,
};

for (const name of process.argv.slice(2)) await defined(INSTALLERS[name], `${name} has tools`)();

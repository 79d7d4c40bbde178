// The private namespaces in which the helm suite runs pods.
import { spawnSync } from 'node:child_process';
import { networkInterfaces } from 'node:os';
import { installKubernetes } from '../../../support/kubernetes.ts';

const UNSHARE = ['--map-root-user', '--mount', '--net', '--fork', '--kill-child=SIGTERM'];
const ISOLATED = 'HELM_SUITE_ISOLATED';

/** See `Scenarios.isolation`. The quick scenarios run no pods. */
export function isolation(quick: boolean): readonly string[] {
  if (quick) return [];
  installKubernetes();
  const probe = spawnSync('unshare', [...UNSHARE, 'ip', 'link', 'add', 'type', 'veth']);
  return probe.status === 0 ? ['env', `${ISOLATED}=yes`, 'unshare', ...UNSHARE] : [];
}

/** A new network namespace has no addresses, so a stray variable cannot change the host's network. */
export const isIsolated = (): boolean =>
  process.env[ISOLATED] !== undefined && Object.keys(networkInterfaces()).length === 0;

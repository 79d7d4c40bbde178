// The life of a release, from installation to removal. Each step builds on the one before.
import assert from 'node:assert/strict';
import { Resolver } from 'node:dns/promises';
import { formatAddress } from '../../../../src/shared/net/address/address.ts';
import { defined } from '../../../../src/shared/lib/assert.ts';
import { commandsOf } from '../../../support/harness/runbook.ts';
import { REGISTER_AND_WATCH } from '../../../support/register-and-watch.ts';
import { type Kubelet, passes } from './kubelet.ts';
import { podNames, type Release } from './release.ts';
import { quote } from './sandbox.ts';

export type Step = readonly [
  name: string,
  run: (release: Release, kubelet: Kubelet) => Promise<string>,
];

const uids = (kubelet: Kubelet): readonly string[] =>
  kubelet.pods.map(({ pod }) => pod.metadata.uid);

async function install(release: Release): Promise<string> {
  await release.follow('create the namespace');
  await release.follow('install');
  await release.follow('wait for the pods');
  return release.verify(3);
}

async function installSecurely(release: Release): Promise<string> {
  await release.follow('create the namespace');
  await release.follow('install with TLS');
  await release.follow('wait for the pods');
  await release.follow('issue a client certificate');
  await release.follow('enable access control');
  const without = (variables: string): Promise<string> =>
    release.shell(
      `kubectl exec rollcall-0 -- env ${variables} rollcall services --timeout-ms 3000`,
    );
  await assert.rejects(without('-u ROLLCALL_TOKEN_FILE'), /unauthenticated/i);
  await assert.rejects(
    without('-u ROLLCALL_TLS_CA -u ROLLCALL_TLS_CERT -u ROLLCALL_TLS_KEY'),
    /speaks TLS/,
  );
  return release.verify(3);
}

async function upgrade(release: Release, kubelet: Kubelet): Promise<string> {
  const before = uids(kubelet);
  kubelet.fewestReady = 3;
  await release.whileWriting(() => release.follow('upgrade'));
  assert.ok(!uids(kubelet).some((uid) => before.includes(uid)), 'every pod was replaced');
  assert.equal(kubelet.fewestReady, 2, 'one pod was down at a time');
  return release.verify(3);
}

async function loseVolume(release: Release, kubelet: Kubelet): Promise<string> {
  const before = uids(kubelet);
  await release.whileWriting(async () => {
    await release.follow('delete the volume');
    await release.until('the empty pod is rejected', () =>
      kubelet.pods.some(
        ({ pod, program }) =>
          !before.includes(pod.metadata.uid) && program.count('join_refused') > 0,
      ),
    );
    assert.deepEqual(kubelet.readyNames, podNames(2));
    await release.follow('replace the member');
  });
  return release.verify(3);
}

async function scaleUp(release: Release, kubelet: Kubelet): Promise<string> {
  const before = uids(kubelet);
  const commands = commandsOf('kubernetes', 'add a node');
  const promotion = commands.lastIndexOf('\n');
  await release.whileWriting(async () => {
    await release.shell(commands.slice(0, promotion));
    // The learner serves, but the chart's readiness probe must fail until its promotion.
    await release.until('the learner has caught up', async () => {
      const probe = { httpGet: { path: '/readyz', port: 'probes' } };
      const learner = kubelet.pods[3];
      return learner !== undefined && (await passes(learner, probe));
    });
    const learner = defined(kubelet.pods[3], 'the fourth pod');
    assert.equal(await passes(learner, learner.pod.spec.containers[0].readinessProbe), false);
    await release.shell(commands.slice(promotion));
  });
  const summary = await release.verify(4);
  assert.deepEqual(uids(kubelet).slice(0, 3), before, 'no pod was restarted');
  return summary;
}

async function scaleDown(release: Release): Promise<string> {
  await release.whileWriting(() => release.follow('remove a node'));
  return release.verify(3);
}

/** The mirror has the chart's service account, and a token with only the documented permissions. */
async function sync(release: Release): Promise<string> {
  await release.follow('start the mirror');
  await release.exec(
    'rollcall-0',
    'register --namespace rollcall --service payment --host 192.0.2.250 --port 80 --permanent',
  );
  const create = (name: string, label: string, selector: object = {}): Promise<string> => {
    const metadata = { name, labels: { [label]: 'true' } };
    const spec = { selector, ports: [{ port: 7402 }] };
    const service = JSON.stringify({ apiVersion: 'v1', kind: 'Service', metadata, spec });
    return release.shell(`echo '${service}' | kubectl create -f -`);
  };
  await create('web', 'rollcall/export', { 'app.kubernetes.io/component': 'server' });
  await create('payment', 'rollcall/import');
  const prints = async (args: string, text: string): Promise<boolean> =>
    (await release.exec('rollcall-0', args)).includes(text);
  const isExported = () => prints('instances web --namespace rollcall', 'east:web:rollcall-2');
  await release.until('the pods are exported', isExported);
  await release.until('the instance is imported', async () =>
    (await release.shell('kubectl get endpointslices')).includes('192.0.2.250'),
  );
  await release.until('the mirror is synced', () => prints('mirrors --json', '"synced"'));
  await release.shell('kubectl delete service web');
  await release.until('the pods are deregistered', async () => !(await isExported()));
  return 'pods exported and deregistered, and an instance imported';
}

async function uninstall(release: Release, kubelet: Kubelet): Promise<string> {
  await release.follow('uninstall');
  await release.until('the pods are gone', () => kubelet.pods.length === 0);
  assert.equal(await release.shell('kubectl get persistentvolumeclaims -o name'), '');
  assert.equal(await release.shell('kubectl get endpointslices -l rollcall/mirror -o name'), '');
  return 'no pod, volume or imported slice is left';
}

async function registerAndWatch(release: Release): Promise<string> {
  await release.shell(`kubectl exec rollcall-0 -- ${quote(REGISTER_AND_WATCH)}`);
  return 'a watch reports a new instance';
}

export const SMOKE_STEPS: readonly Step[] = [
  ['install', install],
  ['register and watch', registerAndWatch],
  ['uninstall', uninstall],
];

async function installWithIpv6(release: Release): Promise<string> {
  await release.follow('create the namespace');
  await release.shell(`${commandsOf('kubernetes', 'install').trimEnd()} --set ipv6.enabled=true`);
  await release.follow('wait for the pods');
  return release.verify(3);
}

async function queryDns(_release: Release, kubelet: Kubelet): Promise<string> {
  for (const { address } of kubelet.pods) {
    const resolver = new Resolver();
    resolver.setServers([formatAddress({ host: address, port: 7453 })]);
    assert.deepEqual(await resolver.resolve6('ns.rollcall.internal'), [address]);
  }
  return 'each pod responds at its IPv6 address';
}

export const IPV6_STEPS: readonly Step[] = [
  ['install', installWithIpv6],
  ['register and watch', registerAndWatch],
  ['DNS', queryDns],
  ['rolling restart', upgrade],
  ['uninstall', uninstall],
];

export const stepsOf = (secure: boolean): readonly Step[] => [
  ['install', secure ? installSecurely : install],
  ['rolling restart', upgrade],
  ['lost volume', loseVolume],
  ['scale to four', scaleUp],
  ['scale to three', scaleDown],
  ...(secure ? [['mirror', sync] as const] : []),
  ['uninstall', uninstall],
];

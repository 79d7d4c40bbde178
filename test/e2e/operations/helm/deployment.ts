// The chart outside a plain `helm install`: rendered and applied, upgraded, and as a subchart.
import assert from 'node:assert/strict';
import { cpSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { KubernetesCluster } from '../../../support/kubernetes.ts';
import { pollUntil } from '../../../support/poll.ts';
import { CHART, IMAGE } from './validation.ts';

const POLL = { timeoutMs: 60_000, everyMs: 500 };

export async function withoutLookup(cluster: KubernetesCluster): Promise<string> {
  await cluster.kubectl(['create', 'namespace', 'gitops']);
  const apply = async (values: string, ...flags: string[]): Promise<string> => {
    const input = await cluster.helm([
      'template',
      'rollcall',
      CHART,
      IMAGE,
      '-n=gitops',
      `--set=admissionPolicy.enabled=true,${values}`,
    ]);
    return cluster.kubectl(['apply', '--filename=-', ...flags], { input });
  };
  await apply('replicas=3');
  const isActive = () =>
    apply('replicas=1', '--dry-run=server').then(
      () => false,
      () => true,
    );
  await pollUntil(isActive, { what: 'the policy', ...POLL });
  // Once for the ConfigMap, and once for the StatefulSet.
  await assert.rejects(apply('replicas=1'), /(denied request: replicas can decrease[^]*){2}/);
  await assert.rejects(apply('clusterId=other'), /(denied request: clusterId cannot[^]*){2}/);
  await apply('replicas=2,config.log_level=debug');
  await cluster.kubectl(['scale', 'statefulset/rollcall', '-n=gitops', '--replicas=0']);
  return 'a new clusterId and the removal of two replicas are denied';
}

export async function stuckRollout(cluster: KubernetesCluster): Promise<string> {
  const release = ['rollcall', CHART, IMAGE, '-n=stuck'];
  await cluster.helm(['install', ...release, '--create-namespace', '--set=config.election_ms=900']);
  const read = () =>
    cluster.kubectl(['get', 'pod/rollcall-0', 'configmap/rollcall', '-n=stuck', '-o=yaml']);
  await pollUntil(() => read().then(Boolean, () => false), { what: 'the pod', ...POLL });
  await cluster.helm(['upgrade', ...release, '--set=config.election_ms=1']);
  assert.deepEqual((await read()).match(/(?<="election_ms":)\d+/g), ['900', '900']);
  await assert.rejects(
    cluster.helm(['upgrade', ...release, '--set=fullnameOverride=other']),
    /the name cannot be changed/,
  );
  return 'a pod keeps its configuration, and the release its name';
}

export async function variants(cluster: KubernetesCluster, directory: string): Promise<string> {
  const render = (flag: string) => cluster.helm(['template', 'east', CHART, IMAGE, flag]);
  for (const time of ['60000', '60s', '1m']) {
    assert.match(
      await render(`--set=config.shutdown_ms=${time}`),
      /GracePeriodSeconds: 70\n[^]*preStop/,
    );
  }
  const listenHosts = async (flag: string) =>
    new Set((await render(flag)).match(/(?<=--listen-\w+=).*(?=:\d+$)/gm));
  // An upgrade with --reuse-values may lack the value.
  for (const value of ['ipv6.enabled=false', 'ipv6=null'])
    assert.deepEqual(await listenHosts(`--set=${value},consul.enabled=true`), new Set(['0.0.0.0']));
  assert.deepEqual(
    await listenHosts('--set=ipv6.enabled=true,consul.enabled=true'),
    new Set(['[::]']),
  );
  assert.doesNotMatch(await render('--api-versions=security.openshift.io/v1'), /: 1000\n/);
  assert.doesNotMatch(await render('--set=podSecurityContext.runAsUser=null'), /runAsUser/);

  const parent = join(directory, 'parent');
  cpSync(CHART, join(parent, 'charts/rollcall'), { recursive: true });
  const dependencies = [{ name: 'rollcall', version: '*', condition: 'rollcall.enabled' }];
  writeFileSync(
    join(parent, 'Chart.yaml'),
    JSON.stringify({ apiVersion: 'v2', name: 'parent', version: '1.0.0', dependencies }),
  );
  const sync = { enabled: true, name: 'east', endpoints: ['a.test:1', 'b.test:1'], tlsSecret: 'x' };
  const rollcall = {
    enabled: true,
    image: { repository: 'rollcall', tag: '1' },
    fullnameOverride: 'registry',
    sync,
  };
  writeFileSync(join(parent, 'values.yaml'), JSON.stringify({ rollcall }));
  assert.match(await cluster.helm(['template', parent]), /serviceName: registry-peers/);
  const mirror = await cluster.helm(['template', parent, '--set=rollcall.server.enabled=false']);
  assert.equal(
    mirror.match(/(?<=^kind: ).*/gm)?.join(),
    'ServiceAccount,ClusterRole,ClusterRoleBinding,Deployment',
  );
  assert.match(mirror, /--endpoints=a.test:1,b.test:1/);
  return 'grace period, IPv6, OpenShift, subchart, only the mirror';
}

// Checks the chart without running it: lint, server-side validation, Pod Security and the schema.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parse } from 'yaml';
import { fields } from '../../../../src/shared/config/fields.ts';
import type { KubernetesCluster } from '../../../support/kubernetes.ts';
import { pollUntil } from '../../../support/poll.ts';
import { repositoryRoot } from '../../../support/repository-root.ts';

export const CHART = process.env['HELM_CHART'] ?? join(repositoryRoot(), 'cluster/helm/rollcall');
export const IMAGE = '--set-string=image.repository=registry.example.com/rollcall,image.tag=1';
const ALL = `--values=${join(repositoryRoot(), 'test/e2e/operations/helm/all-options.yaml')}`;

/** Accepts any ServiceMonitor. The real definition belongs to the Prometheus Operator. */
const SERVICE_MONITOR = {
  apiVersion: 'apiextensions.k8s.io/v1',
  kind: 'CustomResourceDefinition',
  metadata: { name: 'servicemonitors.monitoring.coreos.com' },
  spec: {
    group: 'monitoring.coreos.com',
    scope: 'Namespaced',
    names: { plural: 'servicemonitors', kind: 'ServiceMonitor' },
    versions: [
      {
        name: 'v1',
        served: true,
        storage: true,
        schema: {
          openAPIV3Schema: { type: 'object', 'x-kubernetes-preserve-unknown-fields': true },
        },
      },
    ],
  },
};

/** Values, and a text that their error must contain. */
const INVALID = [
  ['replica=3', "'replica' not allowed"],
  ['tls.secrett=x', "'secrett' not allowed"],
  ['resources.limits.memroy=1Gi', "'memroy' not allowed"],
  ['config.log_levle=debug', 'log_levle'],
  ['config.node_id=n1', 'node_id'],
  ['config.log_level=loud', '/config/log_level'],
  ['config.backup_keep=3', 'need backup.claimName'],
  ['config.election_ms=abc', '/config/election_ms'],
  ['server.enabled=false', 'sync.endpoints'],
  ['tls.perPod=true', 'needs tls.secret'],
  ['replicas=8', '/replicas'],
  ['replicas=three', '/replicas'],
  ['storage.size=4GB', '/storage/size'],
  ['clusterId=My_Cluster', '/clusterId'],
  ['tls.mode=off', '/tls/mode'],
  ['sync.name=mirror', '/sync/name'],
  [`sync.name=${'a'.repeat(33)}`, '/sync/name'],
  ['dnsZone=cluster.local', 'dnsZone must differ'],
  ['sync.enabled=true', 'sync.name is required'],
  ['sync.enabled=true,sync.name=a,tls.secret=x', 'sync.tlsSecret is required'],
  ['serviceMonitor.enabled=true,serviceMonitor.tlsSecret=x', 'needs tls.secret'],
] as const;

interface IngressRule {
  readonly from?: unknown;
  readonly ports: readonly { readonly port: number; readonly endPort?: number }[];
}

function assertPeerPortIsClosed(policy: string): void {
  const { spec } = parse(policy) as { spec: { podSelector: object; ingress: IngressRule[] } };
  const sourcesOf = (wanted: number): readonly unknown[] =>
    spec.ingress
      .filter(({ ports }) =>
        ports.some((one) => one.port <= wanted && wanted <= (one.endPort ?? one.port)),
      )
      .map(({ from }) => from ?? 'any');
  assert.deepEqual(sourcesOf(7401), [[{ podSelector: spec.podSelector }]]);
  for (const port of [7400, 7402, 7403, 7453]) assert.ok(sourcesOf(port).includes('any'));
}

export async function rejectInvalidValues(cluster: KubernetesCluster): Promise<string> {
  for (const [values, text] of INVALID) {
    const rendered = cluster.helm(['template', 'rollcall', CHART, IMAGE, `--set=${values}`]);
    // The message begins with the command, which contains the values.
    await assert.rejects(rendered, new RegExp(` failed: [^]*${text}`), values);
  }
  const render = (...flags: string[]) => cluster.helm(['template', 'rollcall', CHART, ...flags]);
  await assert.rejects(render(), /image.repository is required/);
  await assert.rejects(render('--set=image.repository=example.com/rollcall:1'), /\/repository'/);
  await assert.rejects(render(ALL, '--set=image.tag=1'), /'\/image\/tag'/);
  const [older, newer] = [
    await render(ALL, '--kube-version=1.33.5-gke.1'),
    await render(ALL, '--kube-version=1.34.0'),
  ];
  assert.match(older, /initialDelaySeconds: 5/);
  assert.doesNotMatch(newer, /initialDelaySeconds/);
  assert.match(newer, /expiry_brake\\":\\"off/);
  const origins = await render(IMAGE, '--set=config.http_origins={https://a.example}');
  assert.match(origins, /https:\/\/a.example,http:\/\/rollcall\.[\w-]+\.svc.cluster.local:7402/);
  assertPeerPortIsClosed(await render(IMAGE, '--show-only=templates/network-policy.yaml'));
  const schema = JSON.parse(readFileSync(join(CHART, 'values.schema.json'), 'utf8'));
  const settings = new Set(fields.map(({ key }) => key.split('.')[0]));
  for (const name of schema.properties.config.propertyNames.enum as readonly string[]) {
    assert.ok(settings.has(name), `config.${name} is a setting of the server`);
  }
  return `${INVALID.length + 3} rejected`;
}

export async function validate(
  cluster: KubernetesCluster,
  options: 'default' | 'all',
): Promise<string> {
  const namespace = `${options}-options`;
  const [values, expectedPods] = options === 'all' ? [ALL, 6] : [IMAGE, 3];
  // With `warn`, a template that violates the standard fails the dry run, not only its pods.
  const labels = Object.fromEntries(
    ['enforce', 'warn'].map((mode) => [`pod-security.kubernetes.io/${mode}`, 'restricted']),
  );
  const metadata = { name: namespace, labels };
  await cluster.apply({ apiVersion: 'v1', kind: 'Namespace', metadata }, SERVICE_MONITOR);
  await cluster.kubectl(['wait', '--for=condition=Established', 'crd', '--all']);
  await cluster.helm(['lint', '--strict', CHART, values]);

  const release = ['east', CHART, values, '--namespace', namespace];
  const input = await cluster.helm(['template', ...release]);
  const dryRun = ['apply', '--dry-run=server', '--warnings-as-errors', '--filename=-'];
  const objects = (await cluster.kubectl(dryRun, { input })).trim().split('\n');
  const asRoot = input.replace('runAsNonRoot: true', 'runAsNonRoot: false');
  await assert.rejects(cluster.kubectl(dryRun, { input: asRoot }), /violate PodSecurity/);

  assert.match(await cluster.helm(['install', ...release]), /east-rollcall-0 -- rollcall/);
  const hasAllPods = async (): Promise<boolean> => {
    const names = await cluster.kubectl(['get', 'pods', '--namespace', namespace, '-o', 'name']);
    return names.match(/^pod\//gm)?.length === expectedPods;
  };
  await pollUntil(hasAllPods, { what: `${expectedPods} pods`, timeoutMs: 60_000, everyMs: 500 });
  await cluster.helm(['uninstall', 'east', '--namespace', namespace]);
  return `${objects.length} objects accepted, ${expectedPods} pods created`;
}

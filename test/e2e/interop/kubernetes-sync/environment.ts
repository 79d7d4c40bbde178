// A Kubernetes API server and a Rollcall cluster, with mirrors under the guide's service account.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { RegistryClient } from '../../../../src/client/index.ts';
import { defined } from '../../../../src/shared/lib/assert.ts';
import type { MirrorStatus } from '../../../../src/shared/model/mirror/mirror-status.ts';
import { listMirrors } from '../../../../src/integrations/mirror/administration.ts';
import type {
  Instance,
  Instance__Output,
} from '../../../../src/shared/schema/gen/rollcall/v1/Instance.ts';
import { clientFor } from '../../../support/client-for.ts';
import { cliCommand } from '../../../support/deployment/deployment.ts';
import { endpointsText, type SliceJson } from '../../../support/kubernetes-objects.ts';
import type { KubernetesCluster } from '../../../support/kubernetes.ts';
import { pollUntil } from '../../../support/poll.ts';
import type { ProcessCluster } from '../../../support/process-cluster.ts';
import { repositoryRoot } from '../../../support/repository-root.ts';
import { SpawnedProgram } from '../../../support/spawned-program.ts';

/** The YAML block of the guide that has an object of this kind. */
export function guideManifest(kind: string): string {
  const guide = readFileSync(join(repositoryRoot(), 'docs/guides/mirrors.md'), 'utf8');
  const blocks = [...guide.matchAll(/^```yaml\n(.*?)^```/gms)].map(([, text = '']) => text);
  const block = blocks.find((text) => text.includes(`\nkind: ${kind}\n`));
  return defined(block, `the guide has a ${kind}`);
}

/** Returns the path of a kubeconfig with the documented permissions and no others. */
export async function installAccount(kubernetes: KubernetesCluster): Promise<string> {
  await kubernetes.kubectl(['create', 'namespace', 'rollcall']);
  await kubernetes.apply(guideManifest('ClusterRole'));
  return kubernetes.kubeconfigFor('rollcall', 'rollcall-mirror');
}

/** An instance outside Kubernetes. It has no checks, so nothing connects to its address. */
export const vm = (service: string, id: string, host: string, fields: Instance = {}): Instance => ({
  service_name: service,
  instance_id: id,
  host,
  port: 9000,
  ttl_ms: 3_600_000,
  ...fields,
});

export class Environment implements Disposable {
  readonly kubernetes: KubernetesCluster;
  readonly rollcall: ProcessCluster;
  readonly kubeconfig: string;
  readonly client: RegistryClient;
  readonly #mirrors: SpawnedProgram[] = [];

  constructor(kubernetes: KubernetesCluster, rollcall: ProcessCluster, kubeconfig: string) {
    this.kubernetes = kubernetes;
    this.rollcall = rollcall;
    this.kubeconfig = kubeconfig;
    this.client = clientFor(rollcall.endpoints);
  }

  command(args: string): readonly string[] {
    return cliCommand(`${args} --endpoints ${this.rollcall.endpoints.join(',')}`);
  }

  startMirror(flags = `--name k8s --kubeconfig ${this.kubeconfig}`): SpawnedProgram {
    const mirror = new SpawnedProgram(this.command(`mirror kubernetes ${flags}`));
    this.#mirrors.push(mirror);
    return mirror;
  }

  async status(name = 'k8s'): Promise<MirrorStatus | undefined> {
    return (await listMirrors(this.client)).find((one) => one.name === name);
  }

  async register(...instances: Instance[]): Promise<void> {
    await this.client.registerBatch({ instances });
  }

  async instances(service: string): Promise<readonly Instance__Output[]> {
    return (await this.client.listInstances({ selector: { services: [service] } })).instances;
  }

  /** The slices that a mirror has written. */
  async slices(service: string, kubernetes = this.kubernetes): Promise<readonly SliceJson[]> {
    const selector = `kubernetes.io/service-name=${service},rollcall/mirror`;
    const path = `/apis/discovery.k8s.io/v1/endpointslices?labelSelector=${selector}`;
    return (JSON.parse(await kubernetes.kubectl(['get', '--raw', path])) as { items: SliceJson[] })
      .items;
  }

  /** Creates a pod with the label `app`, and marks it as running. */
  async addPod(app: string, name: string, ip: string, ready = true): Promise<void> {
    const container = {
      name: 'app',
      image: 'none',
      ports: [{ name: 'admin', containerPort: 9090 }],
    };
    const metadata = { name, labels: { app } };
    await this.kubernetes.apply({
      apiVersion: 'v1',
      kind: 'Pod',
      metadata,
      spec: { containers: [container] },
    });
    await this.kubernetes.runPod({ name, ip, ready });
  }

  /** Waits until `read` returns the text. */
  async shows(expected: string, read: () => Promise<string | undefined>): Promise<void> {
    let seen: string | undefined;
    const explain = (): string =>
      [`found "${seen}"`, ...this.#mirrors.map(({ output }) => output)].join('\n');
    const options = { what: `"${expected}"`, timeoutMs: 90_000, everyMs: 100, explain };
    await pollUntil(async () => (seen = await read()) === expected, options);
  }

  showsInstances(service: string, expected: string): Promise<void> {
    return this.shows(expected, async () =>
      (await this.instances(service))
        .map((one) => `${one.instance_id} ${one.status}`)
        .toSorted()
        .join(', '),
    );
  }

  showsEndpoints(service: string, expected: string, kubernetes = this.kubernetes): Promise<void> {
    return this.shows(expected, async () => endpointsText(await this.slices(service, kubernetes)));
  }

  showsState(state: string, name = 'k8s'): Promise<void> {
    return this.shows(state, async () => (await this.status(name))?.state);
  }

  [Symbol.dispose](): void {
    for (const mirror of this.#mirrors) mirror[Symbol.dispose]();
    this.client.close();
  }
}

// Turns a pod into what a container runtime needs: its command, variables and mounts. The image is
// this checkout's build, with the ENV, WORKDIR and ENTRYPOINT of cluster/Dockerfile.
import { mkdirSync, readFileSync, realpathSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { defined } from '../../../../src/shared/lib/assert.ts';
import type { KubernetesCluster } from '../../../support/kubernetes.ts';
import { repositoryRoot } from '../../../support/repository-root.ts';
import { list, NAMESPACE, type Pod, type Volume } from './objects.ts';

export interface Mount {
  readonly from: string;
  readonly to: string;
  readonly readOnly: boolean;
}

export interface PodSetup {
  readonly command: readonly string[];
  readonly workDir: string;
  readonly env: Readonly<Record<string, string>>;
  readonly mounts: readonly Mount[];
}

type Files = Readonly<Record<string, string | Buffer>>;

const dockerfile = readFileSync(join(repositoryRoot(), 'cluster/Dockerfile'), 'utf8');
const instruction = (name: string): string =>
  defined([...dockerfile.matchAll(new RegExp(`^${name} (.*)$`, 'gm'))].at(-1)?.[1], name);

/** Volumes are kept in `directory`. Resolves with undefined while the pod's claim is unusable. */
export async function setUpPod(
  cluster: KubernetesCluster,
  pod: Pod,
  directory: string,
): Promise<PodSetup | undefined> {
  const [container] = pod.spec.containers;
  const workDir = instruction('WORKDIR');
  const mounts: Mount[] = ['cluster', 'dist', 'node_modules', 'proto', 'package.json'].map(
    (name) => ({
      from: realpathSync(join(repositoryRoot(), name)),
      to: join(workDir, name),
      readOnly: true,
    }),
  );
  mounts.push({ from: imageCommands(directory), to: join(workDir, 'bin'), readOnly: true });
  for (const { name, mountPath, readOnly = false } of container.volumeMounts) {
    const volume = defined(
      pod.spec.volumes.find((one) => one.name === name),
      `volume ${name}`,
    );
    const id = await volumeId(cluster, pod, volume);
    if (id === undefined) return undefined;
    const from = join(directory, id);
    mkdirSync(from, { recursive: true });
    for (const [file, content] of Object.entries(await filesOf(cluster, pod, volume))) {
      writeFileSync(join(from, file), content, { mode: 0o440 });
    }
    mounts.push({ from, to: mountPath, readOnly });
  }
  const env = await variablesOf(cluster, pod);
  const entrypoint = JSON.parse(instruction('ENTRYPOINT')) as readonly string[];
  const command = [...entrypoint, ...container.args.map((text) => expand(text, env))];
  return { command, workDir, env, mounts };
}

/** A claim keeps its directory across pods. Other volumes belong to one pod. */
async function volumeId(
  cluster: KubernetesCluster,
  pod: Pod,
  { name, persistentVolumeClaim }: Volume,
): Promise<string | undefined> {
  if (persistentVolumeClaim === undefined) return `${pod.metadata.uid}-${name}`;
  const claims = await list(cluster, 'persistentvolumeclaims');
  const claim = claims.find(({ metadata }) => metadata.name === persistentVolumeClaim.claimName);
  return claim?.metadata.deletionTimestamp === undefined ? claim?.metadata.uid : undefined;
}

async function filesOf(cluster: KubernetesCluster, pod: Pod, volume: Volume): Promise<Files> {
  const { configMap, secret, projected, downwardAPI } = volume;
  if (downwardAPI !== undefined) {
    const annotation = (path: string): string =>
      defined(pod.metadata.annotations?.[path.split("'")[1] ?? ''], path);
    return Object.fromEntries(
      downwardAPI.items.map(({ path, fieldRef }) => [path, annotation(fieldRef.fieldPath)]),
    );
  }
  if (configMap !== undefined) return dataOf(cluster, 'configmaps', configMap.name);
  if (secret !== undefined) {
    const entries = Object.entries(await dataOf(cluster, 'secrets', secret.secretName));
    return Object.fromEntries(entries.map(([key, text]) => [key, Buffer.from(text, 'base64')]));
  }
  if (projected === undefined) return {};
  const account = [pod.spec.serviceAccountName, '--namespace', NAMESPACE];
  const token = (await cluster.kubectl(['create', 'token', ...account])).trim();
  return { token, namespace: NAMESPACE, 'ca.crt': readFileSync(cluster.caFile) };
}

async function dataOf(
  cluster: KubernetesCluster,
  kind: 'configmaps' | 'secrets',
  name: string,
): Promise<Readonly<Record<string, string>>> {
  const found = (await list(cluster, kind)).find(({ metadata }) => metadata.name === name);
  return defined(found, `${kind}/${name} exists`).data;
}

/** A directory with the `rollcall` command, which the image has on its PATH. */
function imageCommands(parent: string): string {
  const directory = join(parent, 'image-commands');
  if (mkdirSync(directory, { recursive: true }) !== undefined)
    symlinkSync('../dist/cli/rollcall.cjs', join(directory, 'rollcall'));
  return directory;
}

async function variablesOf(cluster: KubernetesCluster, pod: Pod): Promise<Record<string, string>> {
  const { hostname, port } = new URL(cluster.url);
  const env: Record<string, string> = {
    PATH: `${instruction('WORKDIR')}/bin:${dirname(process.execPath)}:/usr/bin:/bin`,
    KUBERNETES_SERVICE_HOST: hostname,
    KUBERNETES_SERVICE_PORT: port,
  };
  for (const [, name = '', value = ''] of instruction('ENV').matchAll(/(\w+)=(\S+)/g)) {
    env[name] = value;
  }
  for (const { name, value, valueFrom = {} } of pod.spec.containers[0].env ?? []) {
    const { fieldRef, configMapKeyRef: ref } = valueFrom;
    if (fieldRef?.fieldPath === 'metadata.name') env[name] = pod.metadata.name;
    else if (ref === undefined) env[name] = expand(defined(value, `${name} has a value`), env);
    else env[name] = defined((await dataOf(cluster, 'configmaps', ref.name))[ref.key], ref.key);
  }
  return env;
}

/** Expands `$(NAME)`. Like the kubelet, it leaves a reference to an unknown variable as it is. */
const expand = (text: string, env: Readonly<Record<string, string>>): string =>
  text.replaceAll(/\$\((\w+)\)/g, (reference, name: string) => env[name] ?? reference);

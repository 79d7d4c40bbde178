// A stand-in for the scheduler, the kubelet and cluster DNS. It runs the pods that the real
// controllers create, reports the result of their probes, and stops them when they are deleted.
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { defined } from '../../../../src/shared/lib/assert.ts';
import { messageOf } from '../../../../src/shared/lib/errors.ts';
import { formatAddress } from '../../../../src/shared/net/address/address.ts';
import type { KubernetesCluster } from '../../../support/kubernetes.ts';
import { list, NAMESPACE, type Pod, type Probe } from './objects.ts';
import { setUpPod } from './pod-setup.ts';
import { quote, type Sandbox, type Sandboxes } from './sandbox.ts';

const SYNC_MS = 300;
const PROBE_TIMEOUT_MS = 10_000;
/** The default terminationGracePeriodSeconds. */
const GRACE_MS = 30_000;

interface RunningPod extends Sandbox {
  readonly pod: Pod;
  started: boolean;
  /** As last reported to the API server. */
  ready: boolean | undefined;
}

export class Kubelet implements AsyncDisposable {
  /** Failed liveness probes, unclean exits and errors of the kubelet itself. */
  readonly problems: string[] = [];
  /** The lowest number of ready pods since a test last set it. */
  fewestReady = 0;
  /** Holds one script per running pod, which runs its arguments in that pod. */
  readonly execDirectory: string;
  readonly #cluster: KubernetesCluster;
  readonly #sandboxes: Sandboxes;
  readonly #directory: string;
  readonly #running = new Map<string, RunningPod>();
  readonly #loop: Promise<void>;
  #stopped = false;

  constructor(cluster: KubernetesCluster, sandboxes: Sandboxes, directory: string) {
    this.#cluster = cluster;
    this.#sandboxes = sandboxes;
    this.#directory = directory;
    this.execDirectory = join(directory, 'exec');
    mkdirSync(this.execDirectory);
    this.#loop = this.#run();
  }

  get pods(): readonly Readonly<RunningPod>[] {
    return [...this.#running.values()];
  }

  get readyNames(): readonly string[] {
    return this.pods.flatMap(({ pod, ready }) => (ready ? [pod.metadata.name] : [])).toSorted();
  }

  /** The problems and the end of each pod's output. */
  describe(): string {
    const logs = this.pods.map(
      (one) => `${one.pod.metadata.name}:\n${one.program.output.slice(-1500)}`,
    );
    return [...this.problems, ...logs].join('\n');
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stopped = true;
    await this.#loop;
    for (const { program } of this.pods) program[Symbol.dispose]();
    await Promise.all(this.pods.map(({ program }) => program.exited()));
  }

  async #run(): Promise<void> {
    while (!this.#stopped) {
      await this.#sync().catch((error: unknown) => this.problems.push(messageOf(error)));
      await delay(SYNC_MS);
    }
  }

  async #sync(): Promise<void> {
    const pods = await list(this.#cluster, 'pods');
    const live = pods.filter(({ metadata }) => metadata.deletionTimestamp === undefined);
    const ready = live.filter(({ metadata }) => this.#running.get(metadata.uid)?.ready);
    this.fewestReady = Math.min(this.fewestReady, ready.length);
    await Promise.all(
      pods.map(async (pod) => {
        const running = this.#running.get(pod.metadata.uid);
        if (!live.includes(pod)) return running && this.#terminate(running);
        return running === undefined ? this.#start(pod) : this.#probe(running);
      }),
    );
    await this.#publishHosts();
  }

  async #start(pod: Pod): Promise<void> {
    const { name, uid } = pod.metadata;
    const setup = await setUpPod(this.#cluster, pod, join(this.#directory, 'volumes'));
    if (setup === undefined) return;
    const listens = pod.spec.containers[0].ports !== undefined;
    const sandbox = this.#sandboxes.start(setup, join(this.#directory, 'roots', uid), listens);
    const running: RunningPod = { ...sandbox, pod, started: false, ready: undefined };
    this.#running.set(uid, running);
    writeFileSync(join(this.execDirectory, name), `exec ${quote(sandbox.enter)} "$@"\n`);
    await this.#report(running, false);
  }

  async #probe(running: RunningPod): Promise<void> {
    const { metadata, spec } = running.pod;
    const [{ startupProbe, livenessProbe, readinessProbe }] = spec.containers;
    running.started ||= await passes(running, startupProbe);
    if (!running.started) return;
    if (!(await passes(running, livenessProbe))) this.problems.push(`${metadata.name} is not live`);
    await this.#report(running, await passes(running, readinessProbe));
  }

  async #report(running: RunningPod, ready: boolean): Promise<void> {
    if (running.ready === ready) return;
    running.ready = ready;
    const { ip, pod } = running;
    await this.#cluster.runPod({ namespace: NAMESPACE, name: pod.metadata.name, ip, ready });
  }

  async #terminate({ pod, program }: RunningPod): Promise<void> {
    const { name, uid } = pod.metadata;
    rmSync(join(this.execDirectory, name), { force: true });
    program.kill('SIGTERM');
    const status = await program.exited(GRACE_MS);
    if (status !== 0) this.problems.push(`${name} exited with ${status}: ${program.output}`);
    this.#running.delete(uid);
    const force = ['--force', '--wait=false', '--namespace', NAMESPACE];
    await this.#cluster.kubectl(['delete', 'pod', name, ...force]);
  }

  /** A Service's name leads straight to its ready pods, because there is no kube-proxy. */
  async #publishHosts(): Promise<void> {
    const slices = await list(this.#cluster, 'endpointslices');
    const lines = slices.flatMap(({ metadata, endpoints }) => {
      const service = `${metadata.labels?.['kubernetes.io/service-name']}.${NAMESPACE}.svc.cluster.local`;
      return (endpoints ?? [])
        .filter(({ conditions }) => conditions.ready)
        .map(
          ({ addresses: [ip = ''], hostname }) =>
            `${this.#sandboxes.addressOf(ip)} ${hostname ? `${hostname}.` : ''}${service}`,
        );
    });
    this.#sandboxes.setHosts(lines);
  }
}

/** A probe that the pod does not define passes. */
export async function passes(
  { pod, address }: RunningPod,
  probe: Probe | undefined,
): Promise<boolean> {
  if (probe === undefined) return true;
  const { path, port } = probe.httpGet;
  const named = pod.spec.containers[0].ports?.find(({ name }) => name === port);
  const { containerPort } = defined(named, `the port ${port}`);
  const url = `http://${formatAddress({ host: address, port: containerPort })}${path}`;
  try {
    const response = await fetch(url, { signal: AbortSignal.timeout(PROBE_TIMEOUT_MS) });
    await response.arrayBuffer();
    return response.ok;
  } catch {
    return false;
  }
}

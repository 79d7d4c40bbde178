// Runs a real Kubernetes API server with RBAC, its etcd and its controller manager on free loopback
// ports. There is no kubelet, scheduler or kube-proxy, so no container runs.
import { spawn } from 'node:child_process';
import { generateKeyPairSync, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { Certificates } from './certificates.ts';
import { condaInstall } from './conda.ts';
import { freePorts } from './free-ports.ts';
import { pollUntil } from './poll.ts';
import { SpawnedProgram } from './spawned-program.ts';

const PROGRAMS = ['helm', 'kubectl', 'etcd', 'kube-apiserver', 'kube-controller-manager'] as const;
const PACKAGES = [
  'etcd=3.4.16',
  'kubernetes-server=1.34.3',
  'kubernetes-client=1.34.3',
  'kubernetes-helm=4.2.0',
];
const START_TIMEOUT_MS = 180_000;
const DAY_MS = 86_400_000;
/** The only node, and its zone. */
const NODE = { name: 'node-a', zone: 'zone-a' } as const;

/** The path of each program. */
export type KubernetesTools = Readonly<Record<(typeof PROGRAMS)[number], string>>;

/** Installs the pinned versions, unless KUBERNETES_TOOLS names a directory with others. */
export function installKubernetes(): KubernetesTools {
  const directory = process.env['KUBERNETES_TOOLS'] ?? condaInstall(...PACKAGES);
  const files = PROGRAMS.map((name) => [name, join(directory, name)]);
  return Object.fromEntries(files) as KubernetesTools;
}

export interface ToolOptions {
  /** Standard input. An object is sent as JSON. */
  readonly input?: string | object;
  /** Added to the environment of this process. */
  readonly env?: NodeJS.ProcessEnv;
}

/** Resolves with standard output. Rejects with standard error unless the exit code is 0. */
export async function runTool(
  [file = '', ...args]: readonly string[],
  { input = '', env }: ToolOptions = {},
): Promise<string> {
  const child = spawn(file, args, { env: { ...process.env, ...env }, timeout: START_TIMEOUT_MS });
  // A write fails if the program has exited, which its exit code reports.
  child.stdin.on('error', () => undefined);
  child.stdin.end(typeof input === 'string' ? input : JSON.stringify(input));
  const closed = once(child, 'close');
  const [output, errors] = await Promise.all([text(child.stdout), text(child.stderr), closed]);
  if (child.exitCode === 0) return output;
  throw new Error(`${file} ${args.join(' ')} failed: ${errors.trim()}`);
}

export interface PodState {
  /** Default: `default`. */
  readonly namespace?: string;
  readonly name: string;
  /** EndpointSlices reject loopback addresses: use a documentation range, such as 192.0.2.0/24. */
  readonly ip: string;
  /** Default: true. */
  readonly ready?: boolean;
}

export interface KubernetesOptions {
  /** Added to the flags of kube-apiserver. */
  readonly apiServerFlags?: readonly string[];
}

export class KubernetesCluster implements AsyncDisposable {
  /** The API server, as `https://127.0.0.1:PORT`. */
  readonly url: string;
  /** The address of etcd's client API, as a URL. */
  readonly etcdUrl: string;
  /** An administrator's token, and the path of a kubeconfig with it. */
  readonly token = randomBytes(16).toString('hex');
  readonly kubeconfig: string;
  readonly caFile: string;
  readonly #tools: KubernetesTools;
  readonly #options: KubernetesOptions;
  readonly #ports: readonly number[];
  /** Its directory holds all files of the cluster. */
  readonly #files = new Certificates({ validMs: DAY_MS });
  readonly #running = new Map<keyof KubernetesTools, SpawnedProgram>();

  /** Resolves once the controllers run and the node exists. */
  static async start(
    tools: KubernetesTools,
    options: KubernetesOptions = {},
  ): Promise<KubernetesCluster> {
    const cluster = new KubernetesCluster(tools, options, await freePorts(3));
    try {
      await cluster.#startEtcd();
      await cluster.startApiServer();
      await cluster.#startControllers();
      const labels = { 'topology.kubernetes.io/zone': NODE.zone };
      await cluster.apply({
        apiVersion: 'v1',
        kind: 'Node',
        metadata: { name: NODE.name, labels },
      });
    } catch (error) {
      await cluster[Symbol.asyncDispose]();
      throw error;
    }
    return cluster;
  }

  private constructor(
    tools: KubernetesTools,
    options: KubernetesOptions,
    ports: readonly number[],
  ) {
    this.#tools = tools;
    this.#options = options;
    this.#ports = ports;
    this.url = `https://127.0.0.1:${ports[0]}`;
    this.etcdUrl = `http://127.0.0.1:${ports[1]}`;
    this.caFile = this.#files.path('ca.crt');
    this.#files.issue('server');
    const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
    this.#write('accounts.key', privateKey.export({ type: 'sec1', format: 'pem' }));
    this.#write('tokens.csv', `${this.token},admin,admin,system:masters\n`);
    this.kubeconfig = this.#writeKubeconfig('admin', this.token, 'default');
  }

  /** Runs kubectl as the administrator; see `runTool`. */
  kubectl(args: readonly string[], options: ToolOptions = {}): Promise<string> {
    return this.#run([this.#tools.kubectl, ...args], options);
  }

  /** Runs helm as the administrator; see `runTool`. */
  helm(args: readonly string[], options: ToolOptions = {}): Promise<string> {
    return this.#run([this.#tools.helm, ...args], options);
  }

  /** Applies YAML text, or objects. */
  async apply(manifest: string | object, ...more: readonly object[]): Promise<void> {
    const list = { apiVersion: 'v1', kind: 'List', items: [manifest, ...more] };
    const input = typeof manifest === 'string' ? manifest : list;
    await this.kubectl(['apply', '--filename', '-'], { input });
  }

  /** Returns the path of a kubeconfig with the permissions of an existing service account. */
  async kubeconfigFor(namespace: string, account: string): Promise<string> {
    const token = await this.kubectl([
      'create',
      'token',
      account,
      '-n',
      namespace,
      '--duration=24h',
    ]);
    return this.#writeKubeconfig(`${namespace}.${account}`, token.trim(), namespace);
  }

  /**
   * Does the part of the scheduler and the kubelet for an existing pod. A pod that is deleted
   * afterwards stays terminating until `kubectl delete --force`.
   */
  async runPod({ namespace = 'default', name, ip, ready = true }: PodState): Promise<void> {
    const pod = ['pod', name, '-n', namespace];
    if ((await this.kubectl(['get', ...pod, '-o', 'jsonpath={.spec.nodeName}'])) === '') {
      const target = { name: NODE.name };
      const input = { apiVersion: 'v1', kind: 'Binding', metadata: { name, namespace }, target };
      await this.kubectl(['create', '--filename', '-'], { input });
    }
    const conditions = [{ type: 'Ready', status: ready ? 'True' : 'False' }];
    const status = { phase: 'Running', podIP: ip, podIPs: [{ ip }], conditions };
    const patch = ['--subresource=status', '--type=merge', '--patch', JSON.stringify({ status })];
    await this.kubectl(['patch', ...pod, ...patch]);
  }

  /** Kills the API server. Its data stays in etcd. */
  stopApiServer(): Promise<void> {
    return this.#stop('kube-apiserver');
  }

  /** Starts the API server on the same port, and resolves once it is ready. */
  startApiServer(): Promise<void> {
    const path = (name: string): string => this.#files.path(name);
    const flags = [
      `--etcd-servers=${this.etcdUrl}`,
      '--bind-address=127.0.0.1',
      '--advertise-address=127.0.0.1',
      `--secure-port=${this.#ports[0]}`,
      '--endpoint-reconciler-type=none',
      '--service-cluster-ip-range=10.96.0.0/16',
      '--authorization-mode=RBAC',
      `--token-auth-file=${path('tokens.csv')}`,
      `--tls-cert-file=${path('server.crt')}`,
      `--tls-private-key-file=${path('server.key')}`,
      `--service-account-issuer=${this.url}`,
      `--service-account-key-file=${path('accounts.key')}`,
      `--service-account-signing-key-file=${path('accounts.key')}`,
      ...(this.#options.apiServerFlags ?? []),
    ];
    return this.#start('kube-apiserver', flags, () => this.kubectl(['get', '--raw', '/readyz']));
  }

  async restartApiServer(): Promise<void> {
    await this.stopApiServer();
    await this.startApiServer();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.#running.keys()].map((name) => this.#stop(name)));
    this.#files[Symbol.dispose]();
  }

  #startEtcd(): Promise<void> {
    const peer = `http://127.0.0.1:${this.#ports[2]}`;
    const flags = [
      `--data-dir=${this.#files.path('etcd')}`,
      '--log-level=warn',
      '--unsafe-no-fsync',
      `--listen-client-urls=${this.etcdUrl}`,
      `--advertise-client-urls=${this.etcdUrl}`,
      `--listen-peer-urls=${peer}`,
      `--initial-advertise-peer-urls=${peer}`,
      `--initial-cluster=default=${peer}`,
    ];
    return this.#start('etcd', flags, async () => (await fetch(`${this.etcdUrl}/health`)).text());
  }

  #startControllers(): Promise<void> {
    const flags = [
      `--kubeconfig=${this.kubeconfig}`,
      '--secure-port=0',
      '--leader-elect=false',
      // That controller would miss the kubelet, and mark all pods as not ready.
      '--controllers=*,-node-lifecycle-controller',
      `--flex-volume-plugin-dir=${this.#files.path('plugins')}`,
      `--root-ca-file=${this.caFile}`,
      `--service-account-private-key-file=${this.#files.path('accounts.key')}`,
    ];
    const probe = () => this.kubectl(['get', 'serviceaccount', 'default']);
    return this.#start('kube-controller-manager', flags, probe);
  }

  /** The program is ready once `probe` resolves. */
  #start(
    name: keyof KubernetesTools,
    flags: readonly string[],
    probe: () => Promise<unknown>,
  ): Promise<void> {
    const program = new SpawnedProgram([this.#tools[name], ...flags]);
    this.#running.set(name, program);
    const explain = (): string => program.output.slice(-4000);
    const options = { what: name, timeoutMs: START_TIMEOUT_MS, everyMs: 500, explain };
    return pollUntil(() => probe().then(() => true), options);
  }

  async #stop(name: keyof KubernetesTools): Promise<void> {
    const program = this.#running.get(name);
    this.#running.delete(name);
    program?.[Symbol.dispose]();
    await program?.exited();
  }

  /** Keeps the tools away from the user's own configuration and caches. */
  #run(command: readonly string[], options: ToolOptions): Promise<string> {
    const own = { KUBECONFIG: this.kubeconfig, HOME: this.#files.directory };
    return runTool(command, { ...options, env: { ...own, ...options.env } });
  }

  #write(name: string, content: string): string {
    writeFileSync(this.#files.path(name), content, { mode: 0o600 });
    return this.#files.path(name);
  }

  #writeKubeconfig(name: string, token: string, namespace: string): string {
    const cluster = { server: this.url, 'certificate-authority': this.caFile };
    const config = {
      apiVersion: 'v1',
      kind: 'Config',
      'current-context': 'local',
      clusters: [{ name: 'local', cluster }],
      users: [{ name: 'user', user: { token } }],
      contexts: [{ name: 'local', context: { cluster: 'local', user: 'user', namespace } }],
    };
    return this.#write(`${name}.kubeconfig`, JSON.stringify(config));
  }
}
